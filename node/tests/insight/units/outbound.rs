//! The network addresses that users may send requests to.

use outbound::Guard;

#[test]
fn special_addresses_are_refused() {
    let cases = [
        ("8.8.8.8", true),
        ("0.0.0.0", false),
        ("10.1.2.3", false),
        ("100.64.0.1", false),
        ("100.128.0.1", true),
        ("127.0.0.1", false),
        ("127.255.0.1", false),
        ("169.254.169.254", false),
        ("172.15.0.1", true),
        ("172.31.255.255", false),
        ("192.168.0.1", false),
        ("198.19.0.1", false),
        ("224.0.0.1", false),
        ("255.255.255.255", false),
        ("2606:4700::1111", true),
        ("::", false),
        ("::1", false),
        ("::127.0.0.1", false),
        ("::ffff:127.0.0.1", false),
        ("::ffff:10.0.0.1", false),
        ("::ffff:8.8.8.8", true),
        ("64:ff9b::10.0.0.1", false),
        ("64:ff9b::8.8.8.8", true),
        ("64:ff9b:1::8.8.8.8", false),
        ("100::1", false),
        ("2001:db8::1", false),
        ("2001::1", false),
        ("2002:7f00:1::", false),
        ("fd00::1", false),
        ("fe80::1", false),
        ("fec0::1", false),
        ("ff02::1", false),
    ];
    let guard = Guard::new("").unwrap();
    for (address, expected) in cases {
        assert_eq!(guard.permits(address.parse().unwrap()), expected, "{address}");
    }
}

#[test]
fn operators_allow_networks() {
    let guard = Guard::new("127.0.0.0/8, fd00:1::/32").unwrap();
    let permits = |text: &str| guard.permits(text.parse().unwrap());
    assert!(permits("127.0.0.1") && permits("::ffff:127.0.0.1") && permits("fd00:1::1"));
    assert!(!permits("10.0.0.1") && !permits("fd00:2::1"));
    assert!(Guard::new("localhost").is_err());
}
