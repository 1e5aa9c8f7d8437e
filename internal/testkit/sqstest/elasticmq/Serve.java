import org.elasticmq.rest.sqs.SQSRestServerBuilder;

// ElasticMQ with its default region and account, on a free port of 127.0.0.1, until standard input ends.
void main() throws Exception {
  var server = SQSRestServerBuilder.withInterface("127.0.0.1").withDynamicPort().start();
  IO.println("ready " + server.waitUntilStarted().localAddress().getPort());
  System.in.readAllBytes();
  System.exit(0);
}
