import java.net.URI;
import java.nio.charset.StandardCharsets;
import org.springframework.amqp.core.BindingBuilder;
import org.springframework.amqp.core.DirectExchange;
import org.springframework.amqp.core.Queue;
import org.springframework.amqp.core.TopicExchange;
import org.springframework.amqp.rabbit.config.RetryInterceptorBuilder;
import org.springframework.amqp.rabbit.connection.CachingConnectionFactory;
import org.springframework.amqp.rabbit.core.RabbitAdmin;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.amqp.rabbit.listener.SimpleMessageListenerContainer;
import org.springframework.amqp.rabbit.retry.RepublishMessageRecoverer;

/** A Spring AMQP listener that republishes failed messages. Usage: Amqp passive | declaring ERROR_BINDING */
public class Amqp {
  public static void main(String[] args) {
    var connections = new CachingConnectionFactory(URI.create(Handler.URL));
    var template = new RabbitTemplate(connections);
    var recoverer = new RepublishMessageRecoverer(template, "", Handler.TOPIC + "-dlq");
    if (args[0].equals("declaring")) {
      declare(new RabbitAdmin(connections), args[1]);
      recoverer = new RepublishMessageRecoverer(template, "errors");
    }

    var container = new SimpleMessageListenerContainer(connections);
    container.setQueueNames(Handler.TOPIC);
    container.setMessageListener(message -> Handler.handle(new String(message.getBody(), StandardCharsets.UTF_8)));
    container.setAdviceChain(
        RetryInterceptorBuilder.stateless().maxRetries(2).backOffOptions(1000, 2, 2000).recoverer(recoverer).build());
    container.afterPropertiesSet();
    container.start();
    System.out.println("ready");
  }

  private static void declare(RabbitAdmin admin, String errorBinding) {
    var shop = new DirectExchange("shop");
    var errors = new TopicExchange("errors");
    var work = new Queue(Handler.TOPIC);
    var failed = new Queue(Handler.TOPIC + ".errors");
    admin.declareExchange(shop);
    admin.declareExchange(errors);
    admin.declareQueue(work);
    admin.declareQueue(failed);
    admin.declareBinding(BindingBuilder.bind(work).to(shop).with("placed"));
    admin.declareBinding(BindingBuilder.bind(failed).to(errors).with(errorBinding));
  }
}
