import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.logging.Level;
import java.util.logging.Logger;

/** Logs what goes wrong in the ways that Java has. Behind each record stands a line with the record separator. */
public class Traces {
  static class Silent extends Exception {}

  static final String SQL = "Syntax error in SQL statement; SQL statement:\nselec 1\n  from t [42001-197]\n\n";

  interface Trouble {
    void make() throws Throwable;
  }

  static void fail(Throwable error) throws Throwable {
    throw error;
  }

  static void wrap(Trouble trouble) throws Throwable {
    try {
      trouble.make();
    } catch (Throwable error) {
      Exception outer = new IllegalStateException("behind it\nwith a second line", error);
      outer.addSuppressed(new IOException("closed\ntwice", new Error("deep\n")));
      throw outer;
    }
  }

  static void circle() throws Throwable {
    Exception inner = new Exception("inner");
    Exception outer = new Exception("outer", inner);
    inner.initCause(outer);
    throw outer;
  }

  static void end() {
    System.out.println("\u001e");
  }

  /** As logback and log4j lay out a record: "%d %-5level [%thread] %logger - %msg%n%ex". */
  static void layout(String message, Throwable error) {
    System.out.println("2030-01-02 03:04:05,678 ERROR [main] shop.Report - " + message);
    error.printStackTrace(System.out);
    end();
  }

  public static void main(String[] arguments) throws Throwable {
    System.setErr(System.out);
    Logger log = Logger.getLogger("shop");
    Trouble[] troubles = {
      () -> fail(new IllegalStateException("no connection")),
      () -> fail(new IllegalStateException(SQL)),
      () -> fail(new Silent()),
      () -> wrap(() -> fail(new java.sql.SQLException(SQL))),
      () -> wrap(() -> wrap(() -> fail(new NullPointerException()))),
      () -> circle(),
      () -> CompletableFuture.runAsync(() -> { throw new IllegalStateException("async"); }).get(),
    };
    for (Trouble trouble : troubles) {
      try {
        trouble.make();
      } catch (Throwable error) {
        layout("report failed", error);
        layout("call failed, caused by\n", error);
        if (error.getMessage() != null) layout(error.getMessage(), error);
        log.log(Level.SEVERE, "report failed", error);
        end();
        log.log(Level.WARNING, SQL, error);
        end();
      }
    }
    log.info("two lines for a record");
    end();
    System.out.println("\u001d");
    for (Trouble trouble : troubles) {
      try {
        trouble.make();
      } catch (Throwable error) {
        error.printStackTrace();
        end();
      }
    }
    Thread thread = new Thread(() -> { throw new IllegalStateException(SQL); });
    thread.start();
    thread.join();
    end();
    new ProcessBuilder("kill", "-QUIT", "" + ProcessHandle.current().pid()).start().waitFor();
    Thread.sleep(1000);
    end();
  }
}
