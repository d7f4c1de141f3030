package scenarios

import _ "embed"

// Schema is the JSON Schema of scenario files. It is in this directory, because those files refer to it by its path.
//
//go:embed scenario.schema.json
var Schema []byte
