import java.util.Map;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;

/** A Spring Kafka listener with retry topics, which it creates if they are missing. Usage: Kafka default|exponential */
@EnableKafka
public class Kafka {
  public static void main(String[] args) {
    new AnnotationConfigApplicationContext(Kafka.class, args[0].equals("default") ? Default.class : Exponential.class);
    System.out.println("ready");
  }

  public static class Default {
    @RetryableTopic
    @KafkaListener(topics = "${INTEROP_TOPIC}", groupId = "${INTEROP_TOPIC}-consumer")
    public void listen(String body) {
      Handler.handle(body);
    }
  }

  public static class Exponential {
    @RetryableTopic(attempts = "4", backOff = @BackOff(delay = 1000, multiplier = 2, maxDelay = 2000))
    @KafkaListener(topics = "${INTEROP_TOPIC}", groupId = "${INTEROP_TOPIC}-consumer")
    public void listen(String body) {
      Handler.handle(body);
    }
  }

  @Bean
  ConcurrentKafkaListenerContainerFactory<String, String> kafkaListenerContainerFactory() {
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", Handler.URL,
        "auto.offset.reset", "earliest",
        // The group replaces a killed member soon.
        "session.timeout.ms", 6000,
        "heartbeat.interval.ms", 1000);
    var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
    factory.setConsumerFactory(
        new DefaultKafkaConsumerFactory<>(settings, new StringDeserializer(), new StringDeserializer()));
    return factory;
  }

  @Bean
  KafkaTemplate<String, String> kafkaTemplate() {
    return new KafkaTemplate<>(new DefaultKafkaProducerFactory<>(
        Map.of("bootstrap.servers", Handler.URL), new StringSerializer(), new StringSerializer()));
  }

  @Bean
  KafkaAdmin kafkaAdmin() {
    var admin = new KafkaAdmin(Map.of("bootstrap.servers", Handler.URL));
    admin.setFatalIfBrokerNotAvailable(true);
    return admin;
  }

  @Bean
  ThreadPoolTaskScheduler taskScheduler() {
    return new ThreadPoolTaskScheduler();
  }
}
