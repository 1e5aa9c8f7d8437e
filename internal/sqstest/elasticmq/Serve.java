import org.elasticmq.rest.sqs.SQSRestServerBuilder;

// ElasticMQ on a free port of 127.0.0.1, until standard input ends.
class Serve {
  public static void main(String[] args) throws Exception {
    var server = SQSRestServerBuilder.withInterface("127.0.0.1").withDynamicPort().withAWSRegion("us-east-1").start();
    System.out.println("ready " + server.waitUntilStarted().localAddress().getPort());
    System.in.readAllBytes();
    System.exit(0);
  }
}
