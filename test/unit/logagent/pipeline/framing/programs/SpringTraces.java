import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.PatternLayout;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.ConsoleAppender;
import ch.qos.logback.core.encoder.LayoutWrappingEncoder;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.boot.logging.logback.WhitespaceThrowableProxyConverter;

/** Logs by Logback as Spring Boot sets it up. Behind each record stands a line with the record separator. */
public class SpringTraces {
  static final String SQL = "Syntax error; SQL statement:\nselec 1\n  from t\n\nwhere a";

  public static void main(String[] arguments) {
    LoggerContext context = (LoggerContext) LoggerFactory.getILoggerFactory();
    context.reset();
    PatternLayout layout = new PatternLayout();
    layout.setContext(context);
    layout.getInstanceConverterMap().put("wEx", WhitespaceThrowableProxyConverter.class.getName());
    layout.setPattern("%d{yyyy-MM-dd'T'HH:mm:ss.SSSXXX} %5p 7 --- [shop] [%15.15t] %-40.40logger{39} : %m%n%wEx");
    layout.start();
    LayoutWrappingEncoder<ILoggingEvent> encoder = new LayoutWrappingEncoder<>();
    encoder.setLayout(layout);
    encoder.start();
    ConsoleAppender<ILoggingEvent> console = new ConsoleAppender<>();
    console.setContext(context);
    console.setEncoder(encoder);
    console.start();
    context.getLogger("ROOT").addAppender(console);
    Logger log = LoggerFactory.getLogger("shop.Report");
    for (String text : new String[] {"no connection", SQL}) {
      Exception error = new IllegalStateException(text, new java.sql.SQLException(SQL));
      log.error("Servlet.service() threw exception [Request processing failed]", error);
      System.out.println("\u001e");
      log.warn(text, error);
      System.out.println("\u001e");
    }
  }
}
