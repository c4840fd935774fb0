// Takes the place of the library grafonnet, which no package registry has. It keeps a query's text, and lays nothing out.
{
  query: {
    prometheus: {
      new(datasource, expr): { expr: expr },
      withLegendFormat(format): { legendFormat: format },
    },
  },
}
