import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { GROK_PATTERNS } from "../../../../../conf/collect/parse/grok-patterns.ts";
import { parsed } from "./parse-fixture.ts";

const AT = "20/Dec/2026:10:00:01 +0100";
const access = (middle: string, user = "-") => `10.0.0.1 - ${user} [${AT}] ${middle}`;
const ACCESS = { client: "10.0.0.1", timestamp: AT };
const GET = { ...ACCESS, method: "GET", uri: "/", protocol: "HTTP/1.1", status: 200, bytes: 5 };
const TRACE = "java.lang.Error: x\n\tat a.B.c(B.java:1)";
const SPRING = {
  timestamp: "10:00:01",
  level: "INFO",
  pid: 1,
  thread: "exec-1",
  logger: "c.e.Foo",
  message: "up",
};
const SYSLOG = { timestamp: "Dec  1 10:00:01", hostname: "web" };
const JAVA_AT = "2026-12-01 10:00:01,123";
const JAVA = { timestamp: JAVA_AT, level: "INFO", message: "up" };
const TRACE_ID = "803b448a0489f84084905d3093480352";

const CASES: Record<string, Record<string, readonly [line: string, fields: object]>> = {
  nginx: {
    "a list of forwarded addresses": [
      `2001:db8::7, unknown, ${access('"GET / HTTP/1.1" 200 5')}`,
      { ...GET, client: "2001:db8::7", proxies: "unknown, 10.0.0.1" },
    ],
    "two forwarded addresses and a user": [
      `1.2.3.4, ${access('"GET / HTTP/1.1" 200 5', "ann")}`,
      { ...GET, client: "1.2.3.4", proxies: "10.0.0.1", user: "ann" },
    ],
    "the combined format": [
      access('"GET / HTTP/1.1" 200 5 "https://a.example/" "curl/8"', "ann"),
      { ...GET, user: "ann", referer: "https://a.example/", user_agent: "curl/8" },
    ],
    "the common format without a size": [
      access('"GET / HTTP/1.1" 304 -'),
      { ...GET, status: 304, bytes: undefined },
    ],
    "a TLS handshake": [
      access('"\\x16\\x03\\x01" 400 0 "-" "-"'),
      { ...ACCESS, request: "\\x16\\x03\\x01", status: 400, bytes: 0 },
    ],
    "an empty request": [access('"" 400 0 "-" "-"'), { ...ACCESS, request: "", status: 400, bytes: 0 }],
    "HTTP/0.9": [access('"GET /" 200 5'), { ...GET, protocol: undefined }],
    "a space in the URI": [access('"GET /a b HTTP/1.1" 200 5'), { ...GET, uri: "/a b" }],
    "a space in the user name": [
      access('"GET / HTTP/1.1" 200 5', "Ann B. Lee"),
      { ...GET, user: "Ann B. Lee" },
    ],
    "X-Forwarded-For, and custom fields": [
      access('"GET / HTTP/1.1" 200 5 "-" "-" "10.1.1.1, 10.2.2.2" rt=0.004'),
      { ...GET, forwarded_for: "10.1.1.1, 10.2.2.2", extra: "rt=0.004" },
    ],
    "a virtual host": [
      `a.example:443 ${access('"GET / HTTP/1.1" 200 5')}`,
      { ...GET, vhost: "a.example:443" },
    ],
    "an IPv6 client": [
      access('"GET / HTTP/1.1" 200 5').replace("10.0.0.1", "2001:db8::1:80"),
      { ...GET, client: "2001:db8::1:80" },
    ],
    "$host in front": [
      `a.example ${access('"GET / HTTP/1.1" 200 5', "Ann Lee")}`,
      { ...GET, vhost: "a.example", user: "Ann Lee" },
    ],
    "a client on a Unix socket": [
      `_ unix: - - [${AT}] "GET / HTTP/1.1" 200 5`,
      { ...GET, vhost: "_", client: "unix:" },
    ],
    $time_iso8601: [
      '10.0.0.1 - - [2026-12-20T10:00:01+01:00] "GET / HTTP/1.1" 200 5',
      { ...GET, timestamp: "2026-12-20T10:00:01+01:00" },
    ],
    "escape=json, which has no hyphens for missing values": [
      access('"GET / HTTP/1.1" 200 5 "" "say \\"hi\\""', ""),
      { ...GET, referer: "", user_agent: 'say \\"hi\\"' },
    ],
    "a hyphen and brackets in the user name": [
      access('"GET / HTTP/1.1" 200 5', "a - [1] b"),
      { ...GET, user: "a - [1] b" },
    ],
    "an underscore in the method": [
      access('"RPC_IN_DATA / HTTP/1.1" 200 5'),
      { ...GET, method: "RPC_IN_DATA" },
    ],
    "ingress-nginx": [
      access('"GET / HTTP/1.1" 200 5 "-" "-" 80 0.002 [shop-web-80] [] 10.1.0.4:80 5 0.002 200 4f1c'),
      { ...GET, extra: "80 0.002 [shop-web-80] [] 10.1.0.4:80 5 0.002 200 4f1c" },
    ],
  },
  apache: {
    "a virtual host, and escaped quotes": [
      `a.example:443 ${access('"GET / HTTP/1.1" 200 5 "-" "say \\"hi\\""', '""')}`,
      { ...GET, vhost: "a.example:443", user: '""', user_agent: 'say \\"hi\\"' },
    ],
    "a timeout without a request": [access('"-" 408 - "-" "-"'), { ...ACCESS, request: "-", status: 408 }],
    "a client's name, and a reply of identd": [
      `pc.example ann Ann Lee [${AT}] "GET / HTTP/1.1" 200 5`,
      { ...GET, client: "pc.example", user: "Ann Lee" },
    ],
    "a client's name, which is not a virtual host": [
      `pc.example - ann [${AT}] "GET / HTTP/1.1" 200 5`,
      { ...GET, client: "pc.example", user: "ann" },
    ],
    combinedio: [access('"GET / HTTP/1.1" 200 5 "-" "-" 94 237'), { ...GET, extra: "94 237" }],
    ssl_request_log: [
      `[${AT}] 10.0.0.1 TLSv1.3 TLS_AES_256_GCM_SHA384 "GET / HTTP/1.1" 5`,
      { ...GET, status: undefined, tls_protocol: "TLSv1.3", tls_cipher: "TLS_AES_256_GCM_SHA384" },
    ],
    "ssl_request_log without TLS": [`[${AT}] 10.0.0.1 - - "-" -`, { ...ACCESS, request: "-" }],
  },
  "nginx-error": {
    "a request's error": [
      "2026/12/20 10:00:01 [error] 7#8: *9 open() failed",
      {
        timestamp: "2026/12/20 10:00:01",
        level: "error",
        pid: 7,
        tid: 8,
        connection: 9,
        message: "open() failed",
      },
    ],
    "no connection": [
      "2026/12/20 10:00:01 [notice] 1#1: start worker",
      { timestamp: "2026/12/20 10:00:01", level: "notice", pid: 1, tid: 1, message: "start worker" },
    ],
    "stderr at the start": [
      'nginx: [emerg] unknown directive "x"',
      { level: "emerg", message: 'unknown directive "x"' },
    ],
  },
  "apache-error": {
    "version 2.4": [
      "[Sun Dec 20 10:00:01.123456 2026] [core:error] [pid 7:tid 140] [client ::1:5] AH00126: bad",
      {
        timestamp: "Sun Dec 20 10:00:01.123456 2026",
        module: "core",
        level: "error",
        pid: 7,
        tid: 140,
        client: "::1:5",
        message: "AH00126: bad",
      },
    ],
    "an error of the OS": [
      "[Sun Dec 20 10:00:01 2026] [error] (111)Connection refused: [client ::1:5] AH00957: x",
      {
        timestamp: "Sun Dec 20 10:00:01 2026",
        level: "error",
        os_error: "(111)Connection refused",
        client: "::1:5",
        message: "AH00957: x",
      },
    ],
    "version 2.2": [
      "[Sun Dec 20 10:00:01 2026] [notice] up",
      { timestamp: "Sun Dec 20 10:00:01 2026", level: "notice", message: "up" },
    ],
    "a debug line": [
      "[Sun Dec 20 10:00:01 2026] [proxy:debug] [pid 7] mod_proxy.c(1467): (32)Broken pipe: [client ::1:5] AH01143: x",
      {
        timestamp: "Sun Dec 20 10:00:01 2026",
        module: "proxy",
        level: "debug",
        pid: 7,
        source: "mod_proxy.c(1467)",
        os_error: "(32)Broken pipe",
        client: "::1:5",
        message: "AH01143: x",
      },
    ],
    "the compact time, and a hyphen for the module": [
      "[2026-12-20 10:00:01.123456] [-:error] [pid 7] x",
      { timestamp: "2026-12-20 10:00:01.123456", level: "error", pid: 7, message: "x" },
    ],
    "stderr at the start": [
      "(98)Address already in use: AH00072: make_sock: could not bind",
      { os_error: "(98)Address already in use", message: "AH00072: make_sock: could not bind" },
    ],
  },
  syslog: {
    "a tag with spaces": [
      "Dec  1 10:00:01 web Code Helper (GPU)[41]: up",
      { ...SYSLOG, app: "Code Helper (GPU)", pid: 41, message: "up" },
    ],
    "a message without a tag that has an index": [
      "Dec  1 10:00:01 web Cannot read slot[3]: empty",
      { ...SYSLOG, message: "Cannot read slot[3]: empty" },
    ],
    "RFC 3164": [
      "Dec  1 10:00:01 web postfix/smtp[7]: sent: ok",
      { timestamp: "Dec  1 10:00:01", hostname: "web", app: "postfix/smtp", pid: 7, message: "sent: ok" },
    ],
    "rsyslog's format, without a tag": [
      "2026-12-01T10:00:01.5+01:00 web -- MARK --",
      { timestamp: "2026-12-01T10:00:01.5+01:00", hostname: "web", message: "-- MARK --" },
    ],
    "RFC 5424": [
      '<13>1 2026-12-01T10:00:01Z web app w1 - [a b="\\]"] \ufeffhi',
      {
        pri: 13,
        timestamp: "2026-12-01T10:00:01Z",
        hostname: "web",
        app: "app",
        procid: "w1",
        structured_data: '[a b="\\]"]',
        message: "hi",
      },
    ],
    "a process ID that is not a number": [
      "Dec  1 10:00:01 web app[w1]: up",
      { ...SYSLOG, app: "app", procid: "w1", message: "up" },
    ],
    "a tag without a colon": [
      "Dec  1 10:00:01 web app[7] up",
      { ...SYSLOG, app: "app", pid: 7, message: "up" },
    ],
    "brackets that are not a tag": ["Dec  1 10:00:01 web a[i] is 0", { ...SYSLOG, message: "a[i] is 0" }],
    BusyBox: [
      "Dec  1 10:00:01 web authpriv.warn app[7]: up",
      { ...SYSLOG, facility: "authpriv", level: "warn", app: "app", pid: 7, message: "up" },
    ],
    "a tag that looks like BusyBox's priority": [
      "Dec  1 10:00:01 web mail.info: up",
      { ...SYSLOG, app: "mail.info", message: "up" },
    ],
    "no host name": [
      "<30>Dec  1 10:00:01 app[7]: a: b",
      { pri: 30, timestamp: SYSLOG.timestamp, app: "app", pid: 7, message: "a: b" },
    ],
    "an IPv6 host": [
      "Dec  1 10:00:01 2001:db8:: app: up",
      { ...SYSLOG, hostname: "2001:db8::", app: "app", message: "up" },
    ],
    "syslog-ng's full timestamp": [
      "2026 Dec  1 10:00:01 web app: up",
      { ...SYSLOG, timestamp: "2026 Dec  1 10:00:01", app: "app", message: "up" },
    ],
  },
  java: {
    "ZooKeeper without the server's ID": [
      `${JAVA_AT} - INFO  [Peer[myid=2]/[::]:2181:Leader@58] - up`,
      { ...JAVA, thread: "Peer[myid=2]/[::]:2181", source: "Leader@58" },
    ],
    "Spring Boot, with a stack trace": [
      `2026-12-01T10:00:01.123Z ERROR 7 --- [shop] [   exec-1] c.e.Orders      : failed\n${TRACE}`,
      {
        timestamp: "2026-12-01T10:00:01.123Z",
        level: "ERROR",
        pid: 7,
        application: "shop",
        thread: "exec-1",
        logger: "c.e.Orders",
        message: "failed",
        stack_trace: TRACE,
      },
    ],
    "Spring Boot with a trace ID": [
      "10:00:01  INFO 1 --- [shop] [exec-1] [803b448a0489f84084905d3093480352-3425f23bb2432450] c.e.Foo   : up",
      { ...SPRING, application: "shop", correlation: "803b448a0489f84084905d3093480352-3425f23bb2432450" },
    ],
    "Spring Boot with a blank trace ID": ["10:00:01  INFO 1 --- [  exec-1] [      ] c.e.Foo   : up", SPRING],
    "Spring Cloud Sleuth": [
      "10:00:01  INFO [shop,a1,b2] 1 --- [exec-1] c.e.Foo   : up",
      { ...SPRING, correlation: "shop,a1,b2" },
    ],
    Elasticsearch: [
      "[2026-12-01T10:00:01,123][INFO ][o.e.n.Node     ] [node-1] up",
      { timestamp: "2026-12-01T10:00:01,123", level: "INFO", logger: "o.e.n.Node", message: "[node-1] up" },
    ],
    Logback: [
      "10:00:01.123 [pool[1]] WARN  c.e.Orders - slow - very",
      {
        timestamp: "10:00:01.123",
        thread: "pool[1]",
        level: "WARN",
        logger: "c.e.Orders",
        message: "slow - very",
      },
    ],
    WildFly: [
      "2026-12-01 10:00:01,123 INFO  [org.jboss.as] (MSC thread) up",
      {
        timestamp: "2026-12-01 10:00:01,123",
        level: "INFO",
        logger: "org.jboss.as",
        thread: "MSC thread",
        message: "up",
      },
    ],
    Tomcat: [
      "01-Dec-2026 10:00:01.123 SEVERE [main] org.apache.Catalina.start no port",
      {
        timestamp: "01-Dec-2026 10:00:01.123",
        level: "SEVERE",
        thread: "main",
        logger: "org.apache.Catalina.start",
        message: "no port",
      },
    ],
    Kafka: [
      "[2026-12-01 10:00:01,123] INFO [Broker 1] up (x) (kafka.Server)",
      {
        timestamp: "2026-12-01 10:00:01,123",
        level: "INFO",
        message: "[Broker 1] up (x)",
        logger: "kafka.Server",
      },
    ],
    "another layout": [
      "2026-12-01 10:00:01 [INFO ] up",
      { timestamp: "2026-12-01 10:00:01", level: "INFO", message: "up" },
    ],
    "Spring Boot with an application group": [
      "10:00:01  INFO 1 --- [shop] [sales] [  exec-1] c.e.Foo   : up",
      { ...SPRING, application: "shop", group: "sales" },
    ],
    "Spring Boot with a group and a trace ID": [
      `10:00:01  INFO 1 --- [shop] [sales] [exec-1] [${TRACE_ID}-3425f23bb2432450] c.e.Foo : up`,
      { ...SPRING, application: "shop", group: "sales", correlation: `${TRACE_ID}-3425f23bb2432450` },
    ],
    "Spring Boot with a correlation in Sleuth's style": [
      `10:00:01  INFO 1 --- [  exec-1] [shop,${TRACE_ID},3425f23bb2432450] c.e.Foo : up`,
      { ...SPRING, correlation: `shop,${TRACE_ID},3425f23bb2432450` },
    ],
    "Spring Boot with an empty correlation in Sleuth's style": [
      "10:00:01  INFO 1 --- [  exec-1] [shop,,] c.e.Foo : up",
      { ...SPRING, correlation: "shop,," },
    ],
    "Spring Boot with a comma in the thread": [
      "10:00:01  INFO 1 --- [shop] [a,b] c.e.Foo : up",
      { ...SPRING, application: "shop", thread: "a,b" },
    ],
    "Logback with a hyphen in the logger": [
      `${JAVA_AT} [main] INFO audit-log -- up`,
      { ...JAVA, thread: "main", logger: "audit-log" },
    ],
    "WildFly with brackets in the logger": [
      `${JAVA_AT} INFO  [a.Base.[web].[/]] (Thread-1 (pool)) up`,
      { ...JAVA, logger: "a.Base.[web].[/]", thread: "Thread-1 (pool)" },
    ],
    "a thread that is not WildFly's logger": [
      `${JAVA_AT} INFO [exec-1] (A.java:7) up`,
      { ...JAVA, message: "[exec-1] (A.java:7) up" },
    ],
    "an address that is not Tomcat's logger": [
      `${JAVA_AT} INFO [main] 10.0.0.1 is up`,
      { ...JAVA, message: "[main] 10.0.0.1 is up" },
    ],
    "Debian's catalina.out": [
      "[2026-12-01 10:00:01] [warning] up",
      { ...JAVA, timestamp: "2026-12-01 10:00:01", level: "warning" },
    ],
    Spark: [
      "26/12/01 10:00:01 INFO Executor: up",
      { ...JAVA, timestamp: "26/12/01 10:00:01", message: "Executor: up" },
    ],
    "Log4j's DATE": [
      "01 Dec 2026 10:00:01,123 [main] INFO  c.e.Foo - up",
      { ...JAVA, timestamp: "01 Dec 2026 10:00:01,123", thread: "main", logger: "c.e.Foo" },
    ],
    ZooKeeper: [
      `${JAVA_AT} [myid:2] - INFO  [Peer[myid=2]/[::]:2181:Leader$Ack@77] - up`,
      { ...JAVA, myid: 2, thread: "Peer[myid=2]/[::]:2181", source: "Leader$Ack@77" },
    ],
    Jetty: [
      `${JAVA_AT}:INFO :oejs.Server:main: up: 1\n${TRACE}`,
      { ...JAVA, logger: "oejs.Server", thread: "main", message: "up: 1", stack_trace: TRACE },
    ],
    Jenkins: [
      `${JAVA_AT} [id=31]\tINFO\tc.e.Foo$1#run: up`,
      { ...JAVA, thread: "31", logger: "c.e.Foo$1", method: "run" },
    ],
    "bars between the fields": [`${JAVA_AT} | INFO  | up | main`, { ...JAVA, message: "up | main" }],
    "a colon after the level": [`${JAVA_AT} INFO: up`, JAVA],
    Cassandra: [`INFO  [main] ${JAVA_AT} Foo.java:7 - up`, { ...JAVA, thread: "main", source: "Foo.java:7" }],
    Dropwizard: [`INFO  [${JAVA_AT}] c.e.Foo: up`, { ...JAVA, logger: "c.e.Foo" }],
    "another layout with the level first": [`[INFO ] ${JAVA_AT} up`, JAVA],
    "slf4j-simple": [
      "[pool[1] a] INFO c.e.Foo - up",
      { ...JAVA, timestamp: undefined, thread: "pool[1] a", logger: "c.e.Foo" },
    ],
    "Log4j 1's BasicConfigurator": [
      "12 [main] INFO c.e.Foo  - up",
      { ...JAVA, timestamp: undefined, uptime_ms: 12, thread: "main", logger: "c.e.Foo" },
    ],
  },
  klog: {
    "an error": [
      "E1201 10:00:01.123456       7 sync.go:12] failed",
      { level: "E", timestamp: "1201 10:00:01.123456", pid: 7, source: "sync.go:12", message: "failed" },
    ],
    "glog with the year": [
      "I20261201 10:00:01.123456 140149972471360 main.cc:6] up",
      {
        level: "I",
        timestamp: "20261201 10:00:01.123456",
        pid: 140149972471360,
        source: "main.cc:6",
        message: "up",
      },
    ],
  },
};

for (const [preset, cases] of Object.entries(CASES)) {
  suite(`the preset ${preset}`, () => {
    for (const [name, [line, fields]] of Object.entries(cases)) {
      test(`parses ${name}`, () => {
        const more = preset === "java" ? { multiline: { preset } } : {};
        assert.deepEqual(parsed({ preset }, line, more), JSON.parse(JSON.stringify(fields)));
      });
    }
  });
}

test("an access log with another field in front fails to parse, rather than giving wrong fields", () => {
  assert.ok(parsed({ preset: "nginx" }, `web-1, ${access('"GET / HTTP/1.1" 200 5')}`).parseError);
});

test("an access log's user does not swallow the client after several fields in front", () => {
  for (const preset of ["nginx", "apache"])
    for (const front of ["1.2.3.4, 1.2.3.5", "1.2.3.4", "web-1 |", "Dec 20 10:00:01 web nginx:"])
      assert.ok(parsed({ preset }, `${front} ${access('"GET / HTTP/1.1" 200 5')}`).parseError, front);
});

test("the preset java parses the two lines of java.util.logging", () => {
  const record = `Dec 01, 2026 3:00:01 PM c.e.Foo run\nSEVERE: failed: x\n${TRACE}`;
  assert.deepEqual(parsed({ preset: "java" }, record, { multiline: { start: "^\\w{3} \\d\\d, " } }), {
    timestamp: "Dec 01, 2026 3:00:01 PM",
    logger: "c.e.Foo",
    method: "run",
    level: "SEVERE",
    message: "failed: x",
    stack_trace: TRACE,
  });
});

suite("grok", () => {
  test("expands references, types and nested names", () => {
    const grok =
      "%{IP:[client][ip]} %{NUMBER:took:float} %{INT:n:int} (?<http.verb>[A-Z]+) %{ID:id} [%{]%{GREEDYDATA:rest}";
    assert.deepEqual(
      parsed({ grok, definitions: { ID: "o-%{POSINT}" } }, "::ffff:1.2.3.4 .5 +007 GET o-12 %x y"),
      {
        client: { ip: "::ffff:1.2.3.4" },
        took: 0.5,
        n: 7,
        http: { verb: "GET" },
        id: "o-12",
        rest: "x y",
      },
    );
  });

  test("uses the first expression that matches, and allows a name in two alternatives", () => {
    const parse = { grok: ["^a=%{INT:a}$", "^(?:%{INT:v}|%{WORD:v})$"] };
    assert.deepEqual(
      ["a=1", "2", "x"].map((line) => parsed(parse, line)),
      [{ a: "1" }, { v: "2" }, { v: "x" }],
    );
  });

  test("lets a dot match a newline after (?m), as Logstash does", () => {
    assert.deepEqual(
      parsed({ grok: "(?m)%{WORD:a} %{GREEDYDATA:b}" }, "x y\n z", { multiline: { start: "^x" } }),
      { a: "x", b: "y\n z" },
    );
  });

  test("has Logstash's field names for access logs", () => {
    assert.partialDeepStrictEqual(
      parsed({ grok: "%{COMBINEDAPACHELOG}" }, access('"GET /a HTTP/1.1" 200 5 "-" "curl"')),
      {
        clientip: "10.0.0.1",
        verb: "GET",
        request: "/a",
        httpversion: "1.1",
        response: "200",
        agent: '"curl"',
      },
    );
  });

  test("each built-in pattern compiles, and the common ones match whole values [slow]", () => {
    const samples: Record<string, string> = {
      IP: "2001:db8::8a2e:370:7334",
      IPORHOST: "10.0.0.1.example.org",
      HOSTPORT: "db-1:5432",
      URI: "https://ann:pw@a.example:8443/x/y?z=[1]",
      PATH: "C:\\logs\\a b.log",
      UUID: "123e4567-e89b-12d3-a456-426614174000",
      MAC: "00:1a:2b:3c:4d:5e",
      EMAILADDRESS: "a.b+c@example.org",
      TIMESTAMP_ISO8601: "2026-12-31 23:59:60,123+01:00",
      DATESTAMP: "31.12.2026 9:05:07",
      SYSLOGBASE: "Dec  1 10:00:01 web sshd[7]:",
      LOGLEVEL: "WARNING",
      JAVACLASS: "a.b.C$D",
      QS: "'a \\' b'",
    };
    for (const name of Object.keys(GROK_PATTERNS)) {
      const { value, line } = parsed({ grok: `^%{${name}:value}$` }, samples[name] ?? "x");
      if (name in samples) assert.deepEqual([value, line], [samples[name], undefined], name);
    }
  });
});
