// Started by run.ts in an empty network namespace.
import { after } from "node:test";
import { startKafka } from "../../support/kafka/broker.ts";
import { ansible } from "./cases/ansible.ts";
import { ansibleSite } from "./cases/ansible-site.ts";
import { npm } from "./cases/npm.ts";
import { packageLifecycle } from "./cases/package-lifecycle.ts";
import { rpmFrontEnds } from "./cases/rpm-front-ends.ts";
import { tarball } from "./cases/tarball.ts";
import { units } from "./cases/units.ts";
import { unusualSystems } from "./cases/unusual-systems.ts";
import { setUpNetwork } from "./network.ts";
import { DPKG, RPM } from "./package-managers.ts";

setUpNetwork();

/** docs/guides/install.md refers to this broker as kafka1:9092. */
const kafka = await startKafka({ own: true, port: 9092 });
after(() => kafka.stop());

for (const manager of [DPKG, RPM]) {
  packageLifecycle(manager, kafka);
  unusualSystems(manager);
}
rpmFrontEnds();
tarball(kafka);
npm(kafka);
units(kafka);
for (const { format } of [DPKG, RPM]) ansible(format, kafka);
ansibleSite(kafka);
