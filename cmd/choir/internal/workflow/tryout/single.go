package tryout

import (
	"context"
	"slices"

	"choir.example/internal/eval/scorecard"
)

// Served is the JSON form of one shop's results.
type Served struct {
	Best             string             `json:"best"`
	Metrics          Metrics            `json:"metrics"` // of the best model
	Models           map[string]Metrics `json:"models"`
	Baseline         Metrics            `json:"trivial"`
	GainOverBaseline *Gain              `json:"gain_over_trivial,omitempty"`
	GainOverHashed   *Gain              `json:"gain_over_hashed,omitempty"`
	Slices           []*Slice           `json:"slices,omitempty"`
}

// isOneShop reports whether choir up will serve all rows from one node.
func (c Config) isOneShop() bool { return len(c.Files) == 1 && c.NodesBy == "" }

// addHypothetical runs the federation among random parts of one shop. Its failure is no error.
func (r *Result) addHypothetical(
	ctx context.Context, c Config, run func(Config) (*Result, error),
) (err error) {
	if report := c.Progress; report != nil {
		c.Progress = func(model string, done, runs, round int) {
			report(model+" (hypothetical nodes)", done, runs, round)
		}
	}
	if r.Hypothetical, err = run(c); err != nil {
		r.Failed = append(r.Failed, "the hypothetical federation: "+err.Error())
	}
	return ctx.Err()
}

// ForJSON returns the result as scripts read it. For one shop, the keys that compare federated and
// local training describe the hypothetical federation, and Served has the shop's own metrics.
func (r *Result) ForJSON() *Result {
	if !r.OneShop {
		return r
	}
	j, h := *r, r.Hypothetical
	j.Served = &Served{r.Best, r.BestModel.Federated, map[string]Metrics{}, r.Baseline,
		r.GainOverBaseline, r.GainOverHashed, r.Slices}
	for _, m := range r.Models {
		j.Served.Models[m.Name] = m.Federated
	}
	if h == nil {
		h = &Result{Best: r.Best, Models: []*Model{}}
	}
	j.Nodes, j.Models, j.Best, j.Slices, j.Hashed = h.Nodes, h.Models, h.Best, h.Slices, h.Hashed
	j.Baseline, j.BestLocal, j.Outcome = h.Baseline, h.BestLocal, h.Outcome
	j.Gain, j.GainOverBaseline, j.GainOverHashed = h.Gain, h.GainOverBaseline, h.GainOverHashed
	j.Failed = slices.Concat(r.Failed, h.Failed)
	return &j
}

// oneShopHeadline says whether the model beats the baseline.
func (r *Result) oneShopHeadline() string {
	switch {
	case r.AgainstBaseline == scorecard.TooFewRows:
		return "There are too few test rows to compare the model with the baseline"
	case r.Slices != nil && r.slicesThat((*Slice).losesToBaseline) != "":
		return "The model is worse than the baseline " + r.slicesThat((*Slice).losesToBaseline)
	case r.worse:
		return "The model is clearly worse than the baseline"
	case r.AgainstBaseline == scorecard.NotBetter:
		return "The model is not clearly better than the baseline"
	case r.Slices == nil:
		return "The model is better than the baseline"
	}
	return "The model is better than the baseline " + r.slicesThat((*Slice).beatsBaseline)
}

// subject names the model that the verdict is about.
func (r *Result) subject() string {
	if r.OneShop {
		return "the model"
	}
	return "the federated model"
}
