package gate

import "choir.example/model"

// Hint returns advice for a variant that failed its quality gate. Set `pushed` if the variants were
// configured on the command line, as with choir model push. The advice then refers to flags instead
// of settings in the job file.
func Hint(variant string, pushed bool) string {
	switch {
	case variant == model.VariantInt8 && pushed:
		return "quantisation degrades this model too much; nodes serve the float32 variant instead"
	case variant == model.VariantInt8:
		return "nodes serve the float32 variant instead; to accept the loss in quality, raise gate_int8"
	case variant == model.VariantPrunedInt8 && pushed:
		return "lower --prune, or run choir model compress to find a value that passes"
	case variant == model.VariantPrunedInt8:
		return "lower prune in the job file, or raise gate_pruned to accept the loss in quality"
	case pushed:
		return "provide more real rows with --public, choose a larger --student or raise " +
			"--student-epochs; to skip the student, pass --student none"
	}
	return "choose a larger student, or raise gate_student to accept the loss in quality; to skip " +
		"the student, set student: {name: none}"
}
