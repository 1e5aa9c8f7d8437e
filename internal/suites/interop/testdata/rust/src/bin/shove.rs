//! Usage: shove BROKER MAX_RETRIES [external | group]
//!
//! A consumer that retries after one second, and then every two seconds.

use std::{env, future, process, sync::LazyLock, time::Duration};

use interop::{Order, attempt, topic, url};
use shove::{
    Backend, Broker, ConsumerOptions, JsonCodec, MessageHandler, MessageMetadata, Outcome, QueueTopology, Topic,
    TopologyBuilder,
};

fn has_option(name: &str) -> bool {
    env::args().nth(3).is_some_and(|option| option == name)
}

struct Orders;

impl Topic for Orders {
    type Message = Order;
    type Codec = JsonCodec;

    fn topology() -> &'static QueueTopology {
        static TOPOLOGY: LazyLock<QueueTopology> = LazyLock::new(|| {
            let builder = TopologyBuilder::new(topic())
                .hold_queue(Duration::from_secs(1))
                .hold_queue(Duration::from_secs(2))
                .dlq();
            if has_option("external") { builder.external() } else { builder }.build()
        });
        &TOPOLOGY
    }
}

struct Handler;

impl MessageHandler<Orders> for Handler {
    type Context = ();

    async fn handle(&self, order: Order, metadata: MessageMetadata, _: &()) -> Outcome {
        println!("retry count {} with {:?}", metadata.retry_count, metadata.headers);
        attempt(order).await.map_or(Outcome::Retry, |()| Outcome::Ack)
    }
}

async fn consume<B: Backend>(config: B::Config, max_retries: u32) -> interop::Outcome {
    let broker = Broker::<B>::new(config).await?;
    broker.topology().declare::<Orders>().await?;
    let mut supervisor = broker.consumer_supervisor();
    let options = ConsumerOptions::<B>::new().with_max_retries(max_retries);
    supervisor.register::<Orders, _>(Handler, options.without_handler_timeout())?;
    println!("ready");
    process::exit(supervisor.run_until_timeout(future::pending(), Duration::ZERO).await.exit_code())
}

#[cfg(feature = "nats")]
async fn consume_nats(max_retries: u32) -> interop::Outcome {
    use shove::nats::{Nats, NatsConfig, NatsConsumerGroupConfig};

    // shove refuses credentials in the URL.
    let url = url();
    let (login, address) = url.trim_start_matches("nats://").split_once('@').ok_or("the URL has no user")?;
    let (user, password) = login.split_once(':').ok_or("the URL has no password")?;
    let mut config = NatsConfig::new(format!("nats://{address}"));
    config.username = Some(user.into());
    config.password = Some(password.into());
    config.allow_plaintext_credentials = true;
    if !has_option("group") {
        return consume::<Nats>(config, max_retries).await;
    }

    // Unlike a supervisor, a group also writes the durable consumer's settings.
    let broker = Broker::<Nats>::new(config).await?;
    let mut group = broker.consumer_group();
    let options = NatsConsumerGroupConfig::new(1..=1).with_max_retries(max_retries);
    group.register::<Orders, _>(shove::ConsumerGroupConfig::new(options), || Handler).await?;
    println!("ready");
    process::exit(group.run_until_timeout(future::pending(), Duration::ZERO).await.exit_code())
}

#[tokio::main]
async fn main() -> interop::Outcome {
    tracing_subscriber::fmt::init();
    let max_retries = env::args().nth(2).ok_or("MAX_RETRIES is missing")?.parse()?;
    match env::args().nth(1).unwrap_or_default().as_str() {
        #[cfg(feature = "rabbitmq")]
        "rabbitmq" => consume::<shove::RabbitMq>(shove::rabbitmq::RabbitMqConfig::new(url()), max_retries).await,
        #[cfg(feature = "nats")]
        "nats" => consume_nats(max_retries).await,
        #[cfg(feature = "redis")]
        "redis" => {
            use shove::redis::{RedisConfig, RedisMode};
            consume::<shove::Redis>(RedisConfig::new(RedisMode::Standalone { url: url() }), max_retries).await
        }
        #[cfg(feature = "kafka")]
        "kafka" => consume::<shove::Kafka>(shove::kafka::KafkaConfig::new(url()), max_retries).await,
        #[cfg(feature = "sqs")]
        "sqs" => {
            let config = shove::sns::SnsConfig { region: Some(env::var("AWS_REGION")?), endpoint_url: Some(url()) };
            consume::<shove::Sqs>(config, max_retries).await
        }
        other => Err(format!("this build has no broker {other:?}").into()),
    }
}
