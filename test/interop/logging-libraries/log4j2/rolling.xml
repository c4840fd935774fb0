<Configuration status="warn">
  <Appenders>
    <RollingFile name="app" fileName="${env:LOGS}/app.log" filePattern="${env:LOGS}/app-%i.log">
      <PatternLayout pattern="%m%n"/>
      <SizeBasedTriggeringPolicy size="${env:BYTES}"/>
      <DefaultRolloverStrategy max="${env:KEEP}"/>
    </RollingFile>
  </Appenders>
  <Loggers><Root level="info"><AppenderRef ref="app"/></Root></Loggers>
</Configuration>
