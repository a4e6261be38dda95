package importer

import (
	"fmt"

	"choir.example/internal/modelimport"
	"choir.example/model/internal/classic"
	"choir.example/model/internal/onnxfile"
)

// The newest tested versions of the ONNX file format (IR) and of the ai.onnx.ml opset, as of onnx
// 1.24.
const newestIR, newestMLOpset = 14, 5

// CompatibilityWarnings returns warnings about untested versions in an ONNX file, and about fields
// and attributes that the import ignores. It checks opsets and attributes only for classical
// models, such as trees and linear models. For a neural network, Import rejects an unsupported
// opset or unknown attribute instead.
func CompatibilityWarnings(g *onnxfile.Graph) (warnings []string) {
	check := func(format string, version, newest int64) {
		if version > newest {
			warnings = append(warnings,
				modelimport.VersionWarnings(format, fmt.Sprint(version), fmt.Sprint("up to ", newest)))
		}
	}
	check("ONNX IR version", g.IRVersion, newestIR)
	// This condition matches the graphs that importAny tries to convert as classical models
	// (package classic).
	if classic.Supports(g) || g.Producer == "skl2onnx" {
		check("ONNX opset", g.Opsets[""], newestOpset)
		check("ai.onnx.ml opset", g.Opsets["ai.onnx.ml"], newestMLOpset)
		warnings = append(warnings, classic.UnknownAttributes(g)...)
	}
	return append(warnings, g.UnknownFields.Warnings("fields")...)
}
