package view

import (
	"encoding/hex"
	"fmt"
	"slices"

	"choir.example/internal/present/metricfmt"
	choirv1 "choir.example/proto/choir/v1"
)

// AnyPublished reports whether a release has a variant that nodes serve.
func AnyPublished(variants []Variant) bool {
	return slices.ContainsFunc(variants, func(v Variant) bool { return v.Published })
}

// WithheldHint says how the job's next release can be published. Withheld variants lack examples to
// measure an AUC.
func WithheldHint(job string, variants []Variant) string {
	retryHint := fmt.Sprintf("choir data import --part validation FILE, then choir job continue %s "+
		"--rounds 1", job)
	switch m := variants[0].Metrics; {
	case variants[0].Synthetic:
		return "the model gives all made-up rows one class; submit the job with a validation file"
	case m.Examples == 0:
		return "import validation rows on more nodes: " + retryHint +
			"; a trainer without a schema needs an evaluator instead"
	case m.Nodes == 0: // measured on the job's public set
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
	Synthetic bool              `json:"made_up,omitempty"` // measured on synthetic rows
}

// SyntheticNote explains the figures of a private job without a public validation set.
const SyntheticNote = "figures of made-up rows tell how close a variant is to float32, " +
	"not how good the model is"

// Variants converts the variants that a coordinator sends.
func Variants(variants []*choirv1.Variant) (views []Variant) {
	for _, x := range variants {
		views = append(views, Variant{x.Name, hex.EncodeToString(x.Blob), x.Bytes, x.Published,
			x.Reason, metricfmt.Of(x.Evaluation), x.MadeUp})
	}
	return views
}
