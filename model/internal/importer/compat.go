package importer

import (
	"fmt"

	"choir.example/internal/modelimport"
	"choir.example/model/internal/classic"
	"choir.example/model/internal/onnxfile"
)

// The newest versions of the file format and of the domain ai.onnx.ml: those of onnx 1.24.
const newestIR, newestMLOpset = 14, 5

// CompatibilityWarnings returns warnings about the versions of an ONNX file, and about what an
// import ignores. Unlike package classic, Import refuses other opsets and unknown attributes of a
// network.
func CompatibilityWarnings(g *onnxfile.Graph) (warnings []string) {
	check := func(format string, version, newest int64) {
		if version > newest {
			warnings = append(warnings,
				modelimport.VersionWarnings(format, fmt.Sprint(version), fmt.Sprint("up to ", newest)))
		}
	}
	check("ONNX IR version", g.IRVersion, newestIR)
	if classic.Supports(g) || g.Producer == "skl2onnx" { // as in importAny
		check("ONNX opset", g.Opsets[""], newestOpset)
		check("ai.onnx.ml opset", g.Opsets["ai.onnx.ml"], newestMLOpset)
		warnings = append(warnings, classic.UnknownAttributes(g)...)
	}
	return append(warnings, g.UnknownFields.Warnings("fields")...)
}
