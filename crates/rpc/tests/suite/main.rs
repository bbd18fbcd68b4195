//! Tests that run with both transports: local calls and gRPC must behave the same.

#[cfg(test)]
mod cancellation;
#[cfg(test)]
mod connections;
#[cfg(test)]
mod deadlines;
#[cfg(test)]
mod echo;
#[cfg(test)]
mod errors;
#[cfg(test)]
mod harness;
#[cfg(test)]
mod http_listener;
#[cfg(test)]
mod members;
#[cfg(test)]
mod metadata;
#[cfg(test)]
mod protocol_violations;
#[cfg(test)]
mod requests;
#[cfg(test)]
mod responses;
#[cfg(test)]
mod sizes;
#[cfg(test)]
mod tls;
