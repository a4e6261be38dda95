package example.choir.shop;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;

import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.json.JSONObject;

/** A real coordinator and the example's token server, as processes on the loopback interface. */
final class Backend {
  private static final String CHOIR = System.getProperty("choir");
  private static final String ROOT_KEY = " --root-key root.key --passphrase-file passphrase";

  private final Path dir;
  private Process coordinator;
  private Process tokenServer;

  Backend(File dir) {
    this.dir = dir.toPath();
  }

  ShopServer start() throws Exception {
    try (ServerSocket rpc = freePort(); ServerSocket health = freePort()) {
      Files.writeString(dir.resolve("c1.yaml"), String.format(
          "{name: c1, cluster: shop, dir: c1, level: warn, address: '%s:%d', health: '%1$s:%d'}",
          "127.0.0.1", rpc.getLocalPort(), health.getLocalPort()));
    }
    Path passphrase = Files.writeString(dir.resolve("passphrase"), "many voices, one song\n");
    Files.setPosixFilePermissions(passphrase, PosixFilePermissions.fromString("rw-------"));
    startCoordinator("--bootstrap --operator ada" + ROOT_KEY);
    choir("credential create enroller --name shop-server --out enroller" + ROOT_KEY);
    ProcessBuilder server =
        command(System.getProperty("tokenserver"), "-context enroller -listen 127.0.0.1:0 -choir");
    server.command().add(CHOIR);
    tokenServer = server.start();
    return new ShopServer(tokenServer.inputReader().readLine());
  }

  void startCoordinator(String flags) throws Exception {
    coordinator = command(CHOIR, "coordinator --config c1.yaml " + flags).start();
    choir("coordinator ready --config c1.yaml --wait 2m");
  }

  void killCoordinator() throws InterruptedException {
    kill(coordinator);
  }

  void stop() throws InterruptedException {
    kill(coordinator);
    kill(tokenServer);
  }

  /** Submits the example's job, with limits that suit a few devices. */
  void submitJob(int devices) throws Exception {
    Files.copy(Path.of("app/src/main/assets/schema.json"), dir.resolve("schema.json"));
    Files.writeString(dir.resolve("job.yaml"), Files.readString(Path.of("job.yaml"))
        + String.format("goal: %d%nminimum_cohort: %1$d%nminimum_validation_rows: 1%n", devices));
    choir("job submit job.yaml --schema schema.json");
  }

  int devices() throws Exception {
    return new JSONObject(choir("cluster status -o json")).optInt("devices");
  }

  String choir(String arguments) throws Exception {
    Process process = command(CHOIR, arguments).start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    assertEquals("choir " + arguments + ": " + output, 0, process.waitFor());
    return output;
  }

  private ProcessBuilder command(String program, String arguments) {
    ProcessBuilder builder = new ProcessBuilder(arguments.split(" "));
    builder.command().add(0, program);
    builder.environment().put("CHOIR_CONTEXT", dir.resolve("context").toString());
    return builder.directory(dir.toFile()).redirectError(Redirect.INHERIT);
  }

  private static ServerSocket freePort() throws IOException {
    return new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"));
  }

  private static void kill(Process process) throws InterruptedException {
    if (process != null) {
      process.destroyForcibly().waitFor();
    }
  }
}
