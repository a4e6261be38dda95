package gate

import "choir.example/model"

// Hint says what to do about a variant that has missed its gate. pushed is true if a command's
// flags make the variants, and false if a job's keys do.
func Hint(variant string, pushed bool) string {
	switch {
	case variant == model.VariantInt8 && pushed:
		return "this model loses too much by rounding; nodes serve float32 in its place"
	case variant == model.VariantInt8:
		return "nodes serve float32 in its place; to accept the loss, raise gate_int8"
	case variant == model.VariantPrunedInt8 && pushed:
		return "lower --prune; choir model compress finds a share that passes"
	case variant == model.VariantPrunedInt8:
		return "lower prune, or raise gate_pruned to accept the loss"
	case pushed:
		return "give it more real rows with --public, a larger --student or more --student-epochs; " +
			"--student none leaves it out"
	}
	return "name a larger student, or raise gate_student to accept the loss; " +
		"student: {name: none} leaves it out"
}
