package modelcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/eval/review"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/rollout"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// releaseView is the JSON representation of a release.
type releaseView struct {
	Model   string `json:"model"`
	Version uint64 `json:"version"`
	Job     string `json:"job"`
	Round   uint64 `json:"round"`
	// Deleted is true if the release's model files were deleted. The release itself stays listed.
	Deleted  bool `json:"deleted,omitempty"`
	Recalled bool `json:"recalled,omitempty"`
	// Recall describes the recall of this release. Only choir model show sets it.
	Recall *recallView `json:"recall,omitempty"`
	// From is set if this release was created by a rollback. It is the earlier release whose model
	// was restored.
	From uint64 `json:"from,omitempty"`
	By   string `json:"by,omitempty"` // operator who ordered the rollback
	// Held says why the release gate holds the release. Forced is true if From is such a release.
	Held   string `json:"held,omitempty"`
	Forced bool   `json:"forced,omitempty"`

	Canary   *canaryView    `json:"canary,omitempty"` // nil if all nodes get the release
	Variants []view.Variant `json:"variants"`
	Fleet    []groupView    `json:"fleet,omitempty"` // the releases that nodes currently serve

	// NewestRows is true if the metrics cover only the newest validation rows. The `Basis` field
	// describes the data that the metrics were measured on.
	NewestRows bool   `json:"newest_rows,omitempty"`
	Basis      string `json:"basis,omitempty"`

	// TrainerCode is the digest of the code that trained an external model. TrainerFiles has
	// the digest of each of its files. Only choir model show sets them.
	TrainerCode  string            `json:"trainer_code,omitempty"`
	TrainerFiles map[string]string `json:"trainer_files,omitempty"`

	metricfmt.Standing // only choir model show sets it
}

func newReleaseView(r *choirv1.Release) releaseView {
	v := releaseView{Model: r.Model, Version: r.Version, Job: r.Job, Round: r.Round,
		Deleted: r.Deleted, Recalled: r.Recalled > 0, From: r.From, By: r.By, Held: r.Held,
		Forced:   r.Forced,
		Variants: append([]view.Variant{}, view.Variants(r.Variants)...)}
	v.NewestRows = !review.WindowOf(r.JudgeWindow).All()
	if len(v.Variants) > 0 && !v.Variants[0].Synthetic {
		m := v.Variants[0].Metrics
		v.Basis = rollout.DescribeEvaluationData(int64(m.Nodes), int64(m.Examples), v.NewestRows)
		if log := m.Log(); log != nil {
			v.Basis, v.NewestRows = rollout.DescribeNewest(log.Newest()), true
		}
	}
	if r.Canary != nil {
		v.Canary = newCanaryView(r.Canary)
	}
	for _, g := range r.Fleet {
		v.Fleet = append(v.Fleet, groupView{view.NewDelivery(g.Uptake), g.Nodes, g.Away, g.Names})
	}
	return v
}

// releaseName holds the arguments that identify a release. Version 0 means the newest.
type releaseName struct {
	client.ContextFlag
	Name    string `arg:"" help:"The model's name." identifier:""`
	Version uint64 `help:"The release's version; 0 is the newest." default:"0"`
}

func (n releaseName) get(
	ctx context.Context, t *cli.Terminal,
) (*client.Federation, *choirv1.Release, error) {
	return n.fetch(ctx, t, false)
}

// fetch gets the release from the coordinators. If `fleet` is true, the result also lists which
// releases the nodes serve.
func (n releaseName) fetch(
	ctx context.Context, t *cli.Terminal, fleet bool,
) (*client.Federation, *choirv1.Release, error) {
	f, err := n.Open(t)
	if err != nil {
		return nil, nil, err
	}
	r, err := f.Operators().GetRelease(ctx, &choirv1.ReleaseRequest{Model: n.Name, Version: n.Version,
		Fleet: fleet})
	if status.Code(err) == codes.NotFound {
		return nil, nil, usererr.WithHint(client.Explain(err), "run choir model list to see the releases")
	}
	return f, r, client.Explain(err)
}

// fetchVariant downloads a published or held variant and verifies its digest.
func fetchVariant(
	ctx context.Context, t *cli.Terminal, f *client.Federation, r *choirv1.Release, name string,
) ([]byte, *choirv1.Variant, error) {
	var v *choirv1.Variant
	for _, x := range r.Variants {
		if x.Name == name {
			v = x
		}
	}
	switch {
	case r.Recalled > 0:
		return nil, nil, usererr.WithHint(fmt.Errorf("release %d of %s was recalled", r.Version, r.Model),
			"run choir model list to see which releases still have files")
	case r.Deleted:
		return nil, nil, usererr.WithHint(fmt.Errorf("the files of release %d of %s were deleted",
			r.Version,
			r.Model), "run choir model list to see which releases still have files")
	case v == nil:
		return nil, nil, usererr.WithHint(fmt.Errorf("release %d of %s has no variant %s",
			r.Version, r.Model,
			name), "run choir model show "+r.Model+" to list the variants")
	case !v.Published && v.Reason != audit.ReasonHeld:
		return nil, nil, usererr.WithHint(fmt.Errorf("variant %s of release %d of %s was not published: %s",
			name, r.Version, r.Model, v.Reason), unpublishedHint(r))
	}
	body, err := f.Blob(ctx, t, v.Blob, "fetching "+r.Model+" "+name)
	return body, v, err
}

// unpublishedHint returns the hint to show when the requested variant was not published.
func unpublishedHint(r *choirv1.Release) string {
	variants := view.Variants(r.Variants)
	for _, v := range variants {
		if v.Published || v.Reason == audit.ReasonHeld {
			return "use another variant, such as --variant " + v.Name
		}
	}
	return "no variant was published; " + view.WithheldHint(r.Job, variants)
}
