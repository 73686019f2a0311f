package shop;

import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.sql.DriverManager;
import java.sql.SQLException;

/** Inserts the body of each request into the outbox, and responds after the commit. */
public class Gateway {
  public static void main(String[] args) throws Exception {
    var insert = DriverManager.getConnection(System.getenv("JDBC_URL")).prepareStatement(
        "insert into outbox values (gen_random_uuid(), 'orders', floor(random() * 10), 'created', ?::jsonb)");
    var port = Integer.parseInt(System.getenv("HTTP_PORT"));
    var server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 1000);
    server.createContext("/orders", exchange -> {
      try (exchange) {
        var status = 201;
        try {
          insert.setString(1, new String(exchange.getRequestBody().readAllBytes()));
          insert.execute();
        } catch (SQLException error) {
          status = error.getSQLState().startsWith("22") ? 400 : 500;
        }
        exchange.sendResponseHeaders(status, -1);
      }
    });
    server.start();
  }
}
