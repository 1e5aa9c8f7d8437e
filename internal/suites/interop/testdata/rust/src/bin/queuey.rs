//! Usage: queuey [ID]
//!
//! A worker that retries after one second and after two. With an id, it enqueues that job instead.

use std::env;

use interop::{Order, attempt, url};
use queuey::prelude::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Queues)]
enum Topics {
    #[queue(name = "orders", retry(max_attempts = 3, backoff = "exponential", base = "1s", max = "2s", jitter = false))]
    Orders,
}

#[derive(Serialize, Deserialize, Job)]
#[job(queue = Topics::Orders)]
struct Charge(Order);

struct Handler;

#[async_trait]
impl JobHandler for Handler {
    type Job = Charge;

    async fn handle(&self, job: Charge, _: JobContext) -> Result<(), JobError> {
        attempt(job.0).await.map_err(JobError::retryable_msg)
    }
}

#[tokio::main]
async fn main() -> interop::Outcome {
    tracing_subscriber::fmt::init();
    let backend = Arc::new(RabbitMqBackend::connect(&url()).await?);
    if let Some(id) = env::args().nth(1) {
        Producer::<Topics, _>::new(backend).await?.enqueue(&Charge(Order { id })).await?;
        return Ok(());
    }
    let worker = Worker::<Topics, _>::builder(backend).handler(Handler).build().await?;
    println!("ready");
    Ok(worker.run().await?)
}
