//! Tests of the firewall with Debian's Core Rule Set, and with libmodsecurity as the oracle.

mod agreement;
mod figures;
mod inspection;
mod loading;
mod oracle;
mod sample;
