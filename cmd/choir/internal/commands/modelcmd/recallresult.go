package modelcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/present/format"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// recallView is the JSON representation of a recall.
type recallView struct {
	Order       uint64            `json:"order"`
	By          string            `json:"by"`
	Time        time.Time         `json:"time"`
	Reason      string            `json:"reason"`
	Nodes       uint32            `json:"nodes"` // number of nodes that must confirm
	Outstanding []unconfirmedView `json:"outstanding"`
}

type unconfirmedView struct {
	Name    string `json:"name"`
	Revoked bool   `json:"revoked,omitempty"`
}

// descendantView describes a release that was derived from a recalled release.
type descendantView struct {
	Model         string `json:"model"`
	Version       uint64 `json:"version"`
	Job           string `json:"job"`
	ParentModel   string `json:"parent_model"`
	ParentVersion uint64 `json:"parent_version"`
	// Same is true if the release has the same weights as its parent release.
	Same     bool `json:"same_model"`
	Recalled bool `json:"recalled"`
	// Copy is true if the release is a copy of the recalled release, or a copy of such a copy. Two
	// releases are copies if they have a variant with the same weights.
	Copy bool `json:"copy"`
	// Round is set if this release derives from an intermediate model of its parent's training,
	// rather than from the parent release itself. It is the number of the round that produced the
	// intermediate model.
	Round uint64 `json:"parent_round,omitempty"`
}

// keptJobView describes a job whose stored models are ancestors or descendants of a recalled model.
type keptJobView struct {
	Name  string `json:"name"`
	Ended bool   `json:"ended"`
}

// uncertainView identifies a release that may be derived from the recalled one; the audit log has
// too little information to decide.
type uncertainView struct {
	Model   string `json:"model"`
	Version uint64 `json:"version"`
}

// recallResult is the output of `choir model recall`.
type recallResult struct {
	Model   string `json:"model"`
	Version uint64 `json:"version"`
	*recallView
	// Serves is the version of the model that nodes currently receive, or 0 if there is none.
	Serves uint64 `json:"serves"`
	// ServesFrom is the version that a rollback restored, if the currently served release was
	// created by that rollback. Otherwise it is 0.
	ServesFrom  uint64           `json:"serves_from,omitempty"`
	Descendants []descendantView `json:"descendants"`
	Uncertain   []uncertainView  `json:"doubtful"`
	Lost        bool             `json:"lost,omitempty"` // the release is missing from the audit log
	Jobs        []keptJobView    `json:"jobs"`
}

// complete fills in the rest of the result: the releases and jobs related to the recalled model,
// and the release that nodes currently receive.
func (r *recallResult) complete(ctx context.Context, f *client.Federation, log *recallLog) error {
	if log.err != nil {
		return fmt.Errorf("cannot determine the release's copies: %w", log.err)
	}
	r.addLineage(log)
	return r.addServed(ctx, f)
}

// addLineage adds the releases and jobs that are related to the recalled model.
func (r *recallResult) addLineage(log *recallLog) {
	recalled := func(r *audit.Released) bool {
		return log.orders.Recalling(r.Model, r.Version, r.Blobs()...) != nil
	}
	r.Descendants, r.Uncertain, r.Jobs = []descendantView{}, []uncertainView{}, []keptJobView{}
	r.Lost = log.lost
	for _, d := range log.Descendants {
		r.Descendants = append(r.Descendants, descendantView{d.Model, d.Version, d.Job, d.Parent.Model,
			d.Parent.Version, d.Same, recalled(d.Released), slices.Contains(log.Copies, d.Released),
			d.Round})
	}
	for _, d := range log.Uncertain {
		if !recalled(d) {
			r.Uncertain = append(r.Uncertain, uncertainView{d.Model, d.Version})
		}
	}
	ended, deleted := map[string]bool{}, map[string]bool{}
	for _, record := range log.records {
		switch x := record.(type) {
		case *audit.JobEnded:
			ended[x.Job] = true
		case *audit.JobControlled:
			ended[x.Job] = ended[x.Job] && x.Action != state.ActionContinue
			deleted[x.Job] = x.Action == "delete"
		}
	}
	for _, job := range log.Jobs {
		if !deleted[job] {
			r.Jobs = append(r.Jobs, keptJobView{job, ended[job]})
		}
	}
}

func (r *recallResult) addServed(ctx context.Context, f *client.Federation) error {
	releases, err := f.Releases(ctx)
	slices.SortFunc(releases,
		func(a, b *choirv1.Release) int { return cmp.Compare(a.Version, b.Version) })
	published := func(v *choirv1.Variant) bool { return v.Published }
	for _, x := range releases {
		switch {
		case x.Model != r.Model || !slices.ContainsFunc(x.Variants, published):
		case x.Recalled > 0:
			r.Serves, r.ServesFrom = 0, 0
		case !x.Deleted:
			r.Serves, r.ServesFrom = x.Version, x.From
		}
	}
	return err
}

func (r *recallResult) print(w io.Writer) error {
	fmt.Fprintf(w, "%s, release %d: ", r.Model, r.Version)
	r.recallView.print(w)
	switch {
	case r.Serves == 0:
		fmt.Fprintf(w, "there is no replacement release: predictions with %s fail until a new release "+
			"is published\n",
			r.Model)
	case r.ServesFrom > 0:
		fmt.Fprintf(w, "nodes get release %d, which restores the model of release %d\n",
			r.Serves, r.ServesFrom)
	default:
		fmt.Fprintf(w, "nodes get release %d\n", r.Serves)
	}
	if len(r.Descendants)+len(r.Uncertain) == 0 && !r.Lost {
		fmt.Fprintln(w, "no other release was derived from the recalled release")
	}
	if err := r.printDescendants(w); err != nil {
		return err
	}
	r.printUncertain(w)
	return r.printJobs(w)
}

func (r *recallResult) printDescendants(w io.Writer) error {
	if len(r.Descendants) == 0 {
		return nil
	}
	fmt.Fprintln(w, "\nreleases derived from the recalled release:")
	tab, left := cli.NewTable("MODEL", "VERSION", "JOB", "RELATION", "RECALL COMMAND"), false
	for _, d := range r.Descendants {
		how, hint := "trained from", "already recalled"
		if d.Same {
			how = "same model as"
		} else if d.Round > 0 {
			how = fmt.Sprintf("from round %d of the job that produced", d.Round)
		}
		if !d.Recalled {
			hint = fmt.Sprintf("choir model recall %s --version %d --reason TEXT", d.Model, d.Version)
			left = left || d.Copy
		}
		tab.Add(d.Model, d.Version, d.Job,
			fmt.Sprintf("%s %s %d", how, d.ParentModel, d.ParentVersion), hint)
	}
	err := tab.Print(w, "")
	if left {
		fmt.Fprintln(w, "nodes may still serve copies of this release; to recall all copies, run the "+
			"command again with --reason TEXT")
	}
	return err
}

func (r *recallResult) printUncertain(w io.Writer) {
	if r.Lost {
		fmt.Fprintln(w, "\nthe recalled release is missing from the audit log, so the releases derived "+
			"from it cannot be listed")
	}
	var names []string
	for _, d := range r.Uncertain {
		names = append(names, fmt.Sprintf("%s %d", d.Model, d.Version))
	}
	if len(names) > 0 {
		fmt.Fprintf(w, "\nthese releases may be copies of the recalled release, or may be derived from "+
			"it: %s\nthis cannot be checked, because the audit log does not record the weights of some "+
			"older files; run choir audit trace MODEL@VERSION to see who pushed each release\n",
			strings.Join(names, ", "))
	}
}

func (r *recallResult) printJobs(w io.Writer) error {
	if len(r.Jobs) == 0 {
		return nil
	}
	fmt.Fprintln(w, "\nthese jobs produced the release or started from it, and the coordinators "+
		"still store their models:")
	tab := cli.NewTable("JOB", "DELETE COMMAND")
	for _, j := range r.Jobs {
		hint := "choir job delete " + j.Name
		if !j.Ended {
			hint = "choir job stop " + j.Name + ", then " + hint
		}
		tab.Add(j.Name, hint)
	}
	return tab.Print(w, "")
}

// print shows who recalled the release, and which nodes have not confirmed the recall.
func (v *recallView) print(w io.Writer) {
	fmt.Fprintf(w, "recalled by %s on %s (order %d): %q\n", v.By,
		v.Time.Format("2006-01-02 15:04 MST"),
		v.Order, v.Reason)
	var names []string
	for _, n := range v.Outstanding {
		names = append(names, n.Name)
		if n.Revoked {
			names[len(names)-1] += " (revoked)"
		}
	}
	fmt.Fprintf(w, "%d of %s confirmed; outstanding: %s\n", int(v.Nodes)-len(names),
		format.Count(v.Nodes, "node"), cmp.Or(strings.Join(names, ", "), "none"))
}
