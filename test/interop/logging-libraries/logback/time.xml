<configuration>
  <appender name="app" class="ch.qos.logback.core.rolling.RollingFileAppender">
    <file>${LOGS}/app.log</file>
    <rollingPolicy class="ch.qos.logback.core.rolling.TimeBasedRollingPolicy">
      <fileNamePattern>${LOGS}/app.%d{yyyy-MM-dd_HH-mm-ss}.log.gz</fileNamePattern>
      <maxHistory>${KEEP}</maxHistory>
    </rollingPolicy>
    <encoder><pattern>%msg%n</pattern></encoder>
  </appender>
  <logger name="app" level="info"><appender-ref ref="app"/></logger>
</configuration>
