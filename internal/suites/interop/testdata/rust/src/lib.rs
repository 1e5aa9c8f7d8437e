//! The protocol between a program and its test: see doc.go.

use std::{env, io};

use serde::{Deserialize, Serialize};

pub type Outcome = Result<(), Box<dyn std::error::Error>>;

#[derive(Serialize, Deserialize)]
pub struct Order {
    pub id: String,
}

pub fn url() -> String {
    env::var("INTEROP_URL").expect("INTEROP_URL is not set")
}

pub fn topic() -> String {
    env::var("INTEROP_TOPIC").expect("INTEROP_TOPIC is not set")
}

/// Reports an attempt and returns the test's answer.
pub async fn attempt(order: Order) -> Result<(), String> {
    println!("attempt {}", order.id);
    let line = tokio::task::spawn_blocking(|| io::stdin().lines().next()).await;
    match line {
        Ok(Some(Ok(answer))) if answer == "ok" => Ok(()),
        Ok(Some(Ok(error))) => Err(error),
        _ => std::process::exit(1), // The test has ended.
    }
}
