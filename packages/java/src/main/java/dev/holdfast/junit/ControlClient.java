package dev.holdfast.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Map;

/** The HTTP client of the control API. It has no timeout, because the engine limits each wait. */
final class ControlClient {
  /** The JVM's proxy could not reach this machine's loopback address, and would see the token. */
  private static final HttpClient HTTP =
      HttpClient.newBuilder()
          .proxy(HttpClient.Builder.NO_PROXY)
          .version(HttpClient.Version.HTTP_1_1)
          .build();

  private ControlClient() {}

  static Map<String, Object> call(URI controlUrl, String operation, Map<String, ?> input) {
    URI url = URI.create(controlUrl + "/v1/" + URLEncoder.encode(operation, UTF_8));
    HttpRequest request =
        HttpRequest.newBuilder(url)
            .header("Content-Type", "application/json")
            .POST(HttpRequest.BodyPublishers.ofString(Json.format(input)))
            .build();
    try {
      var response = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
      Map<String, Object> body = Json.parse(response.body());
      if (response.statusCode() != 200) throw HoldfastException.of(body);
      return body;
    } catch (IOException error) {
      throw new HoldfastException(
          ErrorCode.CLOSED,
          "Cannot call %s: the cluster at %s has stopped.".formatted(operation, url.getAuthority()),
          error);
    } catch (InterruptedException error) {
      throw HoldfastException.interrupted("calling " + operation, error);
    }
  }
}
