//! Unit tests of the service `flags`.

mod evaluation {
    use edge::flags::api::{
        EvaluationContext, EvaluationReason, FlagError, SetFlag, TargetingOperand,
    };
    use edge::flags::targeting;
    use edge::json::AnyJson;
    use edge::upstreams::api::UpstreamCatalogId;
    use serde_json::{from_value, json};

    use crate::world::World;

    fn flag(percent: u32) -> SetFlag {
        let when = json!([{ "attribute": "plan", "one_of": ["pro", 7] }]);
        let rules =
            json!([{ "variant": "on", "when": when }, { "variant": "on", "percent": percent }]);
        from_value(json!({ "key": "a", "default_variant": "off", "rules": rules })).expect("a flag")
    }

    #[test]
    fn the_first_rule_that_fits_counts() {
        let cases = [
            (None, json!({}), EvaluationReason::Default),
            (None, json!({ "plan": ["pro"] }), EvaluationReason::TargetingMatch),
            (None, json!({ "plan": ["free", 7] }), EvaluationReason::TargetingMatch),
            (None, json!({ "plan": ["7"] }), EvaluationReason::Default),
            (None, json!({ "plan": [7.0] }), EvaluationReason::TargetingMatch),
            (Some("ann".to_owned()), json!({}), EvaluationReason::Split),
        ];
        for (targeting_key, attributes, expected) in cases {
            let context = EvaluationContext {
                targeting_key,
                attributes: from_value(attributes).unwrap(),
                ..Default::default()
            };
            assert_eq!(flag(99).evaluate(&context).reason, expected, "{context:?}");
        }
    }

    #[test]
    fn a_flag_that_is_turned_off_is_never_true() {
        let cases = [
            (json!([true, false]), Some("false")),
            (json!([false, true]), Some("false")),
            (json!([true]), None),
            (json!([7, 8]), Some("7")),
        ];
        for (values, expected) in cases {
            let variants = values.as_array().unwrap().iter().zip(["a", "b"]);
            let variants: Vec<_> =
                variants.map(|(it, name)| json!({ "name": name, "value": it })).collect();
            let flag = json!({ "key": "a", "variants": variants, "default_variant": "a", "is_disabled": true });
            let flag: SetFlag = from_value(flag).unwrap();
            let found = flag.evaluate(&EvaluationContext::default());
            let value = found.variant.map(|it| it.value.text());
            assert_eq!((value, found.reason), (expected, EvaluationReason::Disabled), "{values}");
        }
    }

    #[test]
    fn targeting_that_cannot_work_is_refused() {
        let mut world = World::new(0);
        for wrong in [
            json!("on"),
            json!({ "if": [{ "$ref": "staff" }, "on"] }),
            json!({ "==": [1] }),
            json!({ "var": "a", "!": true }),
            json!({ "sem_ver": [{ "var": "a" }, "=>", "1.0.0"] }),
            json!({ "fractional": [["on", 0.5], ["off", 99.5]] }),
        ] {
            let set =
                SetFlag { rules: Vec::new(), targeting: Some(AnyJson::of(&wrong)), ..flag(0) };
            let Err(FlagError::Invalid { field, expected }) =
                world.call(&UpstreamCatalogId::ONLY, &set)
            else {
                panic!("{wrong}")
            };
            assert!(field == "targeting", "{wrong}: {field} needs {expected}");
        }
    }

    /// flagd hashes the bytes of UTF-8. The buckets are computed with Python's `mmh3`.
    #[test]
    fn keys_outside_ascii_have_the_buckets_of_flagd() {
        let shares = (0..1_000).map(|it| json!([it]));
        let arguments: Vec<_> = [json!({ "var": "name" })].into_iter().chain(shares).collect();
        let expression = AnyJson::of(&json!({ "fractional": arguments }));
        for (whole, bucket) in [
            (json!({ "name": "é" }), 62.0),
            (json!({ "name": "김민준" }), 536.0),
            (json!({ "name": "🙂a" }), 634.0),
            (json!({ "name": "José" }), 796.0),
            (json!({ "targetingKey": "sé" }), 796.0),
        ] {
            let context =
                EvaluationContext { whole: from_value(whole).unwrap(), ..Default::default() };
            let found = targeting::evaluate("Jo", &expression, &context);
            assert_eq!(found, Some(TargetingOperand::Number(bucket)), "{context:?}");
        }
    }

    #[test]
    fn targeting_has_a_budget() {
        let sum = json!({ "var": "accumulator" });
        for step in [json!({ "cat": [sum, sum] }), json!([sum])] {
            let growing = AnyJson::of(&json!({ "reduce": [vec![0; 5_000], step, "a"] }));
            assert_eq!(targeting::evaluate("a", &growing, &EvaluationContext::default()), None);
        }
    }

    #[test]
    fn a_growing_share_keeps_its_subjects() {
        let chosen = |percent| {
            let flag = flag(percent);
            let context = |it: &u32| EvaluationContext {
                targeting_key: Some(it.to_string()),
                ..Default::default()
            };
            let is_on = |it: &u32| flag.evaluate(&context(it)).variant.unwrap().name == "on";
            (0..2_000).filter(is_on).collect::<Vec<_>>()
        };
        let (few, more) = (chosen(10), chosen(30));
        assert!((160..240).contains(&few.len()) && (540..660).contains(&more.len()));
        assert!(few.iter().all(|it| more.contains(it)) && chosen(0).is_empty());
    }
}
