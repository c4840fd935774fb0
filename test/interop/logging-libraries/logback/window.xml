<configuration>
  <appender name="app" class="ch.qos.logback.core.rolling.RollingFileAppender">
    <file>${LOGS}/app.log</file>
    <rollingPolicy class="ch.qos.logback.core.rolling.FixedWindowRollingPolicy">
      <fileNamePattern>${LOGS}/app.%i.log</fileNamePattern>
      <minIndex>1</minIndex>
      <maxIndex>${KEEP}</maxIndex>
    </rollingPolicy>
    <triggeringPolicy class="ch.qos.logback.core.rolling.SizeBasedTriggeringPolicy">
      <maxFileSize>${BYTES}</maxFileSize>
      <checkIncrement>100 milliseconds</checkIncrement>
    </triggeringPolicy>
    <encoder><pattern>%msg%n</pattern></encoder>
  </appender>
  <logger name="app" level="info"><appender-ref ref="app"/></logger>
</configuration>
