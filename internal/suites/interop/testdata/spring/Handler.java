import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;

/** Lets the test decide the outcome of each attempt. */
final class Handler {
  static final String URL = System.getenv("INTEROP_URL");
  static final String TOPIC = System.getenv("INTEROP_TOPIC");

  private static final BufferedReader ANSWERS =
      new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));

  static synchronized void handle(String body) {
    System.out.println("attempt " + body.split("\"")[3]);
    try {
      String answer = ANSWERS.readLine();
      if (!"ok".equals(answer)) {
        throw new IllegalStateException(answer);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
