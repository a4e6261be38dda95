package example.choir.shop;

import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.util.Scanner;

/** The shop's own server. A real app would send its customer's session with the request. */
final class ShopServer {
  private static final int TIMEOUT_MILLIS = 30_000;

  private final URI tokenUrl;

  ShopServer(String tokenUrl) {
    this.tokenUrl = URI.create(tokenUrl);
  }

  /** Returns a token that enrols one device. */
  String fetchToken() throws IOException {
    HttpURLConnection connection = (HttpURLConnection) tokenUrl.toURL().openConnection();
    connection.setRequestMethod("POST");
    connection.setConnectTimeout(TIMEOUT_MILLIS);
    connection.setReadTimeout(TIMEOUT_MILLIS);
    try (Scanner body = new Scanner(connection.getInputStream(), "UTF-8")) {
      if (!body.hasNextLine()) {
        throw new IOException("the shop's server sent no token", body.ioException());
      }
      return body.nextLine();
    } finally {
      connection.disconnect();
    }
  }
}
