import com.sun.net.httpserver.HttpServer;
import java.io.File;
import java.net.*;
import java.util.concurrent.Executors;
import java.util.logging.*;

class Pricing {
  void main() throws Exception {
    System.setProperty("java.util.logging.SimpleFormatter.format", "%1$tF %1$tT.%1$tL %4$s %5$s%6$s%n");
    var log = Logger.getGlobal();
    var server = HttpServer.create(new InetSocketAddress("127.0.0.1", 24513), 200);
    server.setExecutor(Executors.newCachedThreadPool());
    server.createContext("/", exchange -> {
      var id = "RequestId: " + exchange.getRequestHeaders().getFirst("X-Request-Id");
      var began = System.currentTimeMillis();
      var rates = URI.create("http://127.0.0.1:24514/").toURL();
      try (var _ = rates.openStream()) {
        Thread.sleep(new File("slow-pricing").exists() ? 400 : 5);
        log.info(id + " quoted in " + (System.currentTimeMillis() - began) + " ms");
        exchange.sendResponseHeaders(200, -1);
      } catch (Exception error) {
        log.log(Level.SEVERE, id + " GET " + rates + " failed", error);
        exchange.sendResponseHeaders(500, -1);
      }
      exchange.close();
    });
    server.start();
  }
}
