package view

import (
	"encoding/hex"
	"fmt"
	"slices"

	"choir.example/internal/present/metricfmt"
	choirv1 "choir.example/proto/choir/v1"
)

// AnyPublished reports whether at least one variant of a release is published.
func AnyPublished(variants []Variant) bool {
	return slices.ContainsFunc(variants, func(v Variant) bool { return v.Published })
}

// WithheldHint returns advice for a release of which no variant was published because its AUC could
// not be measured. The advice says how to get the job's next release published.
func WithheldHint(job string, variants []Variant) string {
	retryHint := fmt.Sprintf("choir data import --part validation FILE, then choir job continue %s "+
		"--rounds 1", job)
	switch m := variants[0].Metrics; {
	case variants[0].Synthetic:
		return "the model predicts the same class for all synthetic rows; submit the job with a " +
			"validation file"
	case m.Examples == 0:
		return "import validation rows on more nodes: " + retryHint +
			"; if the job has an external trainer and no schema, configure an evaluator instead"
	// No node contributed to the metrics, so they were measured on the job's public validation
	// file.
	case m.Nodes == 0:
		return "the job's validation file has only one class; submit the job under another name with " +
			"a file that has both"
	}
	return "the nodes' validation rows have only one class; import rows of the other class: " +
		retryHint
}

// Variant is one form of a released model, such as float32 or int8.
type Variant struct {
	Name      string            `json:"name"`
	Digest    string            `json:"digest"`
	Bytes     uint64            `json:"bytes"`
	Published bool              `json:"published"`
	Reason    string            `json:"reason,omitempty"`
	Metrics   metricfmt.Quality `json:"metrics"`
	// Synthetic is true if the variant's metrics were measured on synthetic rows.
	Synthetic bool `json:"made_up,omitempty"`
}

// Variants converts the variants in a coordinator's response to their output form.
func Variants(variants []*choirv1.Variant) (views []Variant) {
	for _, x := range variants {
		views = append(views, Variant{x.Name, hex.EncodeToString(x.Blob), x.Bytes, x.Published,
			x.Reason, metricfmt.Of(x.Evaluation), x.MadeUp})
	}
	return views
}

// Standing converts the standing of a release with the given first variant.
func Standing(s *choirv1.Standing, first Variant) metricfmt.Standing {
	if first.Synthetic {
		return metricfmt.StandingOf(s)
	}
	return metricfmt.StandingOfModel(
		&choirv1.ModelOverview{Standing: s, Promised: first.Metrics.First()})
}
