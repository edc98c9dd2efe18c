//! curl, as an independent implementation of HTTP/2, TLS, gzip and Amazon's signatures.

use std::process::Command;

use tokio::task::spawn_blocking;

/// Runs curl, and returns the heads and bodies of its responses.
pub async fn curl(arguments: &[&str]) -> String {
    let mut command = Command::new("curl");
    command
        .args(["--disable", "--silent", "--show-error", "--include", "--noproxy", "*"])
        .args(arguments);
    let output = spawn_blocking(move || command.output()).await.expect("no panic");
    let output = output.expect("curl is installed");
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("the responses are text")
}

/// Runs curl with a request to a service of Amazon's, signed with a key id and its secret.
pub async fn curl_signed(service: &str, key: [&str; 2], arguments: &[&str]) -> String {
    let (provider, user) = (format!("aws:amz:us-east-1:{service}"), key.join(":"));
    let signing = ["--aws-sigv4", &provider, "--user", &user];
    // S3 demands this header, and older versions of curl do not send it.
    let payload: &[&str] =
        if service == "s3" { &["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"] } else { &[] };
    curl(&[&signing, payload, arguments].concat()).await
}
