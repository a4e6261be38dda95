package view

import choirv1 "choir.example/proto/choir/v1"

// RoundKind returns the name of a round kind, as shown in tables and JSON.
func RoundKind(k choirv1.RoundKind) string {
	return map[choirv1.RoundKind]string{
		choirv1.RoundKind_ROUND_KIND_STATISTICS: "statistics",
		choirv1.RoundKind_ROUND_KIND_TRAIN:      "train",
		choirv1.RoundKind_ROUND_KIND_EVALUATE:   "evaluate",
	}[k]
}
