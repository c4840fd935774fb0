# Run by generate.ts (`npm run generate`).
version: v2
clean: true
plugins:
  - local: ../../node_modules/.bin/protoc-gen-ts_proto
    out: gen
    opt:
      - esModuleInterop=true
      - env=node
      - forceLong=bigint
      - useJsTypeOverride=true
      - enumsAsLiterals=true
      - unrecognizedEnum=false
      - oneof=unions-value
      - importSuffix=.ts
      - outputJsonMethods=false
      - outputServices=generic-definitions
      - useExactTypes=false
      - exportCommonSymbols=false
      - comments=true
