//! Folders that are no usable rule set.

use std::path::Path;
use std::{fs, process};

use proxy::waf::WafRuleSet;

const _: () = is_shareable::<WafRuleSet>();

const fn is_shareable<T: Send + Sync>() {}

#[test]
fn bad_folders_are_refused_with_the_reason() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("waf-{}", process::id()));
    let error = || WafRuleSet::load(&folder).err().expect("the folder is refused").to_string();
    assert!(error().contains("cannot read"));
    fs::create_dir_all(folder.join("rules")).unwrap();
    for (file, text, reason) in [
        ("rules/a.data", "", "no WAF rules"),
        ("rules/a.conf", "", "neither crs-setup.conf nor"),
        ("crs-setup.conf.example", "", "do not detect a textbook attack"),
        ("rules/a.conf", r#"SecRule ARGS "@unknown" "id:1""#, "invalid"),
        ("rules/a.conf", r#"SecAction "id:1,phase:1,deny""#, "block a plain GET"),
    ] {
        fs::write(folder.join(file), text).unwrap();
        assert!(error().contains(reason), "{}", error());
    }
    fs::write(folder.join("rules/a.conf"), r#"SecRule ARGS "<script" "id:1,deny""#).unwrap();
    assert_eq!(WafRuleSet::load(&folder).unwrap().count(), 4, "one rule, and the three defaults");
    fs::remove_dir_all(folder).unwrap();
}
