// The dashboard has two editions. That for Grafana 7 is rendered whole, the newer one only as its list of queries.
local mixin = import 'mixin.libsonnet';
local targets = import 'dashboards/targets.libsonnet';

{
  'rules.json': mixin.prometheusAlerts,
  'dashboards.json': [
    (mixin { _config+:: { grafana7x: true } }).grafanaDashboards,
    targets({ datasource: { name: 'datasource' } }, mixin._config),
  ],
}
