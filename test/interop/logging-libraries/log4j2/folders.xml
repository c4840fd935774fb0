<Configuration status="warn">
  <Appenders>
    <RollingFile name="app" fileName="${env:LOGS}/app.log" filePattern="${env:LOGS}/$${date:yyyy-MM}/app-%d{yyyy-MM-dd}-%i.log.gz">
      <PatternLayout pattern="%m%n"/>
      <SizeBasedTriggeringPolicy size="${env:BYTES}"/>
      <DefaultRolloverStrategy fileIndex="nomax">
        <Delete basePath="${env:LOGS}" maxDepth="2">
          <IfFileName glob="*/app-*.log.gz"><IfAccumulatedFileCount exceeds="${env:KEEP}"/></IfFileName>
        </Delete>
      </DefaultRolloverStrategy>
    </RollingFile>
  </Appenders>
  <Loggers><Root level="info"><AppenderRef ref="app"/></Root></Loggers>
</Configuration>
