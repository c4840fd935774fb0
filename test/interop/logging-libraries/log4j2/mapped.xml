<Configuration status="warn">
  <Appenders>
    <MemoryMappedFile name="app" fileName="${env:LOGS}/app.log" regionLength="16384" immediateFlush="true">
      <PatternLayout pattern="%m%n"/>
    </MemoryMappedFile>
  </Appenders>
  <Loggers><Root level="info"><AppenderRef ref="app"/></Root></Loggers>
</Configuration>
