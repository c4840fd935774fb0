import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { CLOUD_VARIABLES_FILE, saveCloudVariables } from "../../../../conf/agent/cloud-variables.ts";
import { loadAgentConfig } from "../../../../conf/agent/load.ts";
import { variablesOf } from "../../../../logagent/control/config/entry-checks.ts";
import { temporaryFolder } from "../../../support/process.ts";

const EC2 = {
  v1: { cloud_name: "aws", region: "us-east-1", availability_zone: "us-east-1d", instance_id: "i-0abc" },
  ds: { "meta-data": { placement: { "availability-zone-id": "use1-az6" } } },
};

/** Loads a config whose directory is its `dataDir`, and has these files. Null makes a directory. */
async function load(files: Readonly<Record<string, unknown>>, options: object = {}) {
  const folder = temporaryFolder("cloud");
  const config = { dataDir: folder, cloud: { instanceDataFile: "instance-data.json" }, ...options };
  for (const [name, content] of Object.entries({ ...files, "agent.yaml": config })) {
    if (content === null) mkdirSync(path.join(folder, name));
    else
      writeFileSync(path.join(folder, name), typeof content === "string" ? content : JSON.stringify(content));
  }
  const loaded = await loadAgentConfig(path.join(folder, "agent.yaml"), {});
  return { ...loaded, found: Object.fromEntries(loaded.config.cloudVariables ?? []) };
}

const azure = (zone: string, region = "eastus") => ({
  v1: { cloud_name: "azure", region, availability_zone: "0", instance_id: "02aab8a4-74ef" },
  ds: { meta_data: { imds: { compute: { zone, platformFaultDomain: "0" } } } },
});

suite("loadAgentConfig() with cloud-init's instance data", () => {
  for (const [name, data, expected] of [
    [
      "EC2",
      EC2,
      { cloud: "aws", region: "us-east-1", zone: "us-east-1d", zone_id: "use1-az6", instance: "i-0abc" },
    ],
    [
      "an Azure zone",
      azure("2"),
      { cloud: "azure", region: "eastus", zone: "eastus-2", instance: "02aab8a4-74ef" },
    ],
    [
      "an Azure region in mixed case",
      azure("1", "GermanyWestCentral"),
      {
        cloud: "azure",
        region: "germanywestcentral",
        zone: "germanywestcentral-1",
        instance: "02aab8a4-74ef",
      },
    ],
    ["Azure without a zone", azure(""), { cloud: "azure", region: "eastus", instance: "02aab8a4-74ef" }],
    [
      "NoCloud",
      { v1: { cloud_name: "unknown", region: null, availability_zone: null, instance_id: "nocloud" } },
      {},
    ],
    ["no data source", { v1: { cloud_name: "none", instance_id: "iid-datasource-none" } }, {}],
    [
      "values that are unsafe or redacted",
      {
        v1: {
          cloud_name: "gce",
          region: "../etc",
          availability_zone: "redacted for non-root user",
          instance_id: {},
        },
      },
      { cloud: "gce" },
    ],
  ] as const) {
    test(`reads ${name}`, async () => {
      const { found, warnings } = await load({ "instance-data.json": data });
      assert.deepEqual([found, warnings], [expected, []]);
    });
  }

  test("lets the user's variables win, in any case", async () => {
    const { config } = await load(
      { "instance-data.json": EC2 },
      { variables: { ZONE: "dmz", cloud: "ours" } },
    );
    const variables = variablesOf(config, "10.0.0.1");
    assert.deepEqual(
      ["zone", "cloud", "region"].map((name) => variables.get(name)),
      ["dmz", "ours", "us-east-1"],
    );
  });

  test("is silent without cloud-init, and warns about a named file that is missing or unusable", async () => {
    assert.deepEqual((await load({}, { cloud: {} })).warnings, []);
    assert.match((await load({})).warnings.join(), /instance-data.json/);
    for (const content of ["", '{"v1": {', "[]", null]) {
      const { found, warnings } = await load({ "instance-data.json": content });
      assert.deepEqual(found, {});
      assert.match(warnings.join(), /^Cannot read the cloud variables from .*instance-data.json: expected/);
    }
  });

  test("uses the values of the last start if the file is gone", async () => {
    const first = await load({ "instance-data.json": EC2 });
    await saveCloudVariables(first.config, first.config.cloudVariables!);
    const { found, warnings } = await load({}, { dataDir: first.config.dataDir });
    assert.deepEqual(found, first.found);
    assert.match(warnings.join(), /instance-data.json.*last start/);
  });

  test("reads nothing with the source none", async () => {
    const cloud = { source: "none", instanceDataFile: "instance-data.json" };
    assert.deepEqual((await load({ "instance-data.json": EC2 }, { cloud })).found, {});
  });
});

test("loadAgentConfig() uses saved node labels only on the same node", async () => {
  const files = { [CLOUD_VARIABLES_FILE]: { version: 1, nodeName: "node-1", variables: { zone: "a" } } };
  const zoneOn = async (machineName: string, saved: Record<string, unknown> = files) =>
    (await load(saved, { machineName, cloud: { source: "kubernetes" } })).found.zone;
  assert.equal(await zoneOn("Node-1"), "a");
  assert.equal(await zoneOn("node-2"), "unknown");
  assert.equal(await zoneOn("node-1", { [CLOUD_VARIABLES_FILE]: "{" }), "unknown");
});

test("loadAgentConfig() rejects an unknown variable in sink.rack", async () => {
  await load({}, { sink: { rack: `$\{site}-$\{ZONE_ID}` }, variables: { site: "x" } });
  await assert.rejects(load({}, { sink: { rack: `$\{az}` } }), /sink\.rack.*only the variables \$\{cloud\}/);
  await assert.rejects(load({}, { sinks: { far: { rack: `$\{az}` } } }), /sinks\.far\.rack/);
});
