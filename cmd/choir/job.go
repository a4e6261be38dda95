package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/quality"
	"choir.example/internal/format/plaintext"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/present/groups"
	"choir.example/internal/present/jobwatch"
	"choir.example/internal/present/oversight"
	"choir.example/internal/rpc"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// jobCommand is `choir job`.
type jobCommand struct {
	Submit   jobSubmit  `cmd:"" help:"Submit a job from a file."`
	List     jobList    `cmd:"" help:"List jobs."`
	Show     jobShow    `cmd:"" help:"Show a job and its rounds."`
	Watch    jobWatch   `cmd:"" help:"Follow a job until it ends."`
	Model    jobModel   `cmd:"" help:"Fetch the model of a round."`
	Stop     jobStop    `cmd:"" help:"Stop a job after the current round."`
	Pause    jobPause   `cmd:"" help:"Pause a job after the current round."`
	Resume   jobResume  `cmd:"" help:"Resume a paused job."`
	Continue jobMore    `cmd:"" help:"Continue a job that has ended or failed, or train more rounds."`
	Approve  jobApprove `cmd:"" help:"Approve a job, as an officer."`
	Halt     jobHalt    `cmd:"" help:"Halt a job, as an officer."`
	Keep     jobKeep    `cmd:"" help:"Set how many past models a job keeps."`
	Delete   jobDelete  `cmd:"" help:"Delete a job that has ended, and its models."`
}

// jobSubmit is `choir job submit`.
type jobSubmit struct {
	client.ContextFlag
	cli.OutputFlag
	jobfile.Overrides
	File string `arg:"" help:"A job's YAML file, or an experiment's." type:"path"`
}

// Help is the text of --help.
func (jobSubmit) Help() string {
	return `deploy/local/job.yaml is an example, and docs/reference/configuration.md explains all keys.
Paths in a job file are relative to the file.

A job that names none of architecture, local and strategy gets settings that suit its schema.
Without rounds it trains until it stops improving, and releases its best round. The command prints
what it chose, and the job keeps that. If the federation has older nodes or coordinators, the job
gets the earlier defaults.

You can also submit an experiment's file, which choir simulate run tries out. The job takes its
rounds, its first seed, cohort.nodes as goal, fleet.least as minimum_cohort, fleet.over_selection,
and the sections from architecture to privacy. Nodes use their own data and evaluation; --schema
says what the columns mean.

Example: choir job submit job.yaml`
}

// Run submits a job.
func (c *jobSubmit) Run(ctx context.Context, t *cli.Terminal) error {
	req, err := jobfile.Read(c.File, c.Overrides, t.Err)
	if err != nil {
		return err
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if err := req.Fit(ctx, f, t.Err); err != nil {
		return client.Explain(err)
	}
	var reply *choirv1.SubmitJobReply
	if req.Model == nil {
		reply, err = f.Operators().SubmitJob(ctx, req.SubmitJobRequest)
	} else {
		reply, err = f.Push(ctx, req.SubmitJobRequest, req.Model)
	}
	if err != nil {
		return jobError(req.Spec.Name, err)
	}
	if s, err := jobspec.Settings(req.Spec); err == nil {
		if caveat := protect.Of(s.Privacy).Caveat(reply.Name); caveat != "" {
			fmt.Fprintln(t.Err, "choir:", caveat)
		}
	}
	if note := req.WindowNote(); note != "" {
		fmt.Fprintln(t.Err, "choir: note:", note)
	}
	if note := req.MasksNote(); note != "" {
		fmt.Fprintln(t.Err, "choir: note:", note)
	}
	if note := req.BytesNote(); note != "" {
		fmt.Fprintln(t.Err, "choir:", note)
	}
	spec := req.Spec
	plan := newPlanView(&choirv1.JobStatus{Algorithm: spec.Algorithm, LastRound: spec.Rounds,
		Patience: spec.Patience, MinGainPpm: spec.MinGainPpm, ReleasesBest: jobspec.ReleasesBest(spec)})
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"name": reply.Name, "plan": plan})
	}
	if req.Resolved {
		fmt.Fprintln(t.Err, "choir: with defaults, the job's settings are", plan)
	}
	most := ""
	if spec.MinGainPpm > 0 {
		most = "at most "
	}
	_, err = fmt.Fprintf(t.Out,
		"job %s is submitted with %s%d rounds; follow it with choir job watch %s\n",
		reply.Name, most, spec.Rounds, reply.Name)
	return err
}

// jobError adds a hint to a coordinator's error about a job.
func jobError(name string, err error) error {
	switch status.Code(err) {
	case codes.NotFound:
		return cli.WithHint(client.Explain(err), "choir job list shows the jobs")
	case codes.AlreadyExists:
		if rpc.Reason(err) == rpc.NameDeleted {
			return cli.WithHint(client.Explain(err),
				"choose another name; the key model keeps the name of its releases")
		}
		return cli.WithHint(client.Explain(err),
			"choose another name, or train more rounds of the job that has ended: choir job continue "+name+" --rounds N")
	}
	return client.Explain(err)
}

// jobView is a job in JSON.
type jobView struct {
	Name    string      `json:"name"`
	State   string      `json:"state"`
	Reason  string      `json:"reason,omitempty"`
	Round   uint64      `json:"round"`
	Release uint64      `json:"release,omitempty"`
	Rounds  []roundView `json:"rounds"`
	LeftOut []leftOut   `json:"left_out,omitempty"`

	Slow      []slowNode `json:"slow,omitempty"`       // the least advanced of SlowNodes
	SlowNodes uint32     `json:"slow_nodes,omitempty"` // for which the open round waits

	EarlyRound uint64 `json:"early_round,omitempty"` // after which stop_early ended the training
	BestRound  uint64 `json:"best_round,omitempty"`

	ReleasedRound uint64 `json:"released_round,omitempty"` // round of the published model
	releasesBest  bool

	Terms *oversight.Terms `json:"terms,omitempty"` // older coordinators tell none

	Purpose    string  `json:"purpose,omitempty"`
	ApprovedBy string  `json:"approved_by,omitempty"`
	Epsilon    float64 `json:"epsilon,omitempty"` // most that a node has spent in this job
	// with shared noise, the epsilon if peers were honest
	HonestPeers float64 `json:"epsilon_honest_peers,omitempty"`

	Plan  *planView `json:"plan,omitempty"`  // older coordinators tell none
	Notes []string  `json:"notes,omitempty"` // how the training ended, and what to do about it

	// variants of its last release, published or not
	Variants []variantView `json:"variants,omitempty"`
}

// leftOut is a node that is present but not invited.
type leftOut struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// roundView is one attempt at a round.
type roundView struct {
	Round    uint64 `json:"round"`
	Attempt  uint32 `json:"attempt"`
	Kind     string `json:"kind"`
	State    string `json:"state"`
	Reason   string `json:"reason,omitempty"`
	Invited  uint32 `json:"invited"`
	Accepted uint32 `json:"accepted"`
	Rejected uint32 `json:"rejected"`
	// figures of the model before the round, on the nodes' validation rows
	Metrics quality.Quality `json:"metrics"`
	// share of the updates' coordinates that lay outside compression.range
	Cut float64 `json:"cut"`
	// share of the coordinates that a coarse grid rounded to zero in all updates
	Erased float64 `json:"erased,omitempty"`

	Masking *groups.Attempt `json:"masking,omitempty"`
}

func newJobView(s *choirv1.JobStatus) jobView {
	v := jobView{Name: s.Name, State: s.State, Reason: s.Reason, Round: s.Round, Release: s.Release,
		Rounds: []roundView{}, EarlyRound: s.EarlyRound, BestRound: s.BestRound,
		ReleasedRound: s.ReleasedRound, releasesBest: s.ReleasesBest,
		Purpose: s.Purpose, ApprovedBy: s.ApprovedBy, Epsilon: s.Epsilon, Plan: newPlanView(s),
		Notes: s.Notes, HonestPeers: s.EpsilonHonestPeers}
	for _, r := range s.Rounds {
		v.Rounds = append(v.Rounds, roundView{
			Round: r.Round, Attempt: r.Attempt, Kind: roundKind(r.Kind), State: r.State, Reason: r.Reason,
			Invited: r.Invited, Accepted: r.Accepted, Rejected: r.Refused, Metrics: quality.Of(r.Evaluation),
			Cut: float64(r.CutPpm) / 1e6, Erased: float64(r.ErasedPpm) / 1e6,
			Masking: groups.Of(r.Masking),
		})
	}
	for _, n := range s.LeftOut {
		v.LeftOut = append(v.LeftOut, leftOut{n.Node, n.Reason})
	}
	v.Slow, v.SlowNodes = newSlowNodes(s), s.SlowNodes
	v.Variants = newVariantViews(s.Variants)
	return v
}

func roundKind(k choirv1.RoundKind) string {
	return map[choirv1.RoundKind]string{
		choirv1.RoundKind_ROUND_KIND_STATISTICS: "statistics",
		choirv1.RoundKind_ROUND_KIND_TRAIN:      "train",
		choirv1.RoundKind_ROUND_KIND_EVALUATE:   "evaluate",
	}[k]
}

// jobList is `choir job list`.
type jobList struct{ listFlags }

// Help is the text of --help.
func (jobList) Help() string { return "Example: choir job list" }

// jobRow is a job as choir job list shows it.
type jobRow struct {
	Name    string `json:"name"`
	State   string `json:"state"`
	Reason  string `json:"reason,omitempty"`
	Round   uint64 `json:"round"`
	Release uint64 `json:"release"`
}

// Run lists jobs.
func (c *jobList) Run(ctx context.Context, t *cli.Terminal) error {
	_, err := listing[*choirv1.JobStatus, jobRow]{
		key: "jobs", none: "no jobs", get: (*client.Federation).Jobs,
		row: func(j *choirv1.JobStatus) jobRow {
			return jobRow{j.Name, j.State, j.Reason, j.Round, j.Release}
		},
		head:  []string{"JOB", "STATE", "ROUND", "RELEASE", "REASON"},
		cells: func(j jobRow) []any { return []any{j.Name, j.State, j.Round, j.Release, j.Reason} },
	}.print(ctx, t, c.listFlags)
	return err
}

// jobShow is `choir job show`.
type jobShow struct {
	client.ContextFlag
	cli.OutputFlag
	Name string `arg:"" help:"The job's name."`
	Last *int   `help:"Show only the latest N attempts at rounds; 0 shows all. Default: 100 in a table, all in JSON." placeholder:"N"`
}

// tableRounds is the default number of attempts in a table.
const tableRounds = 100

// Help is the text of --help.
func (jobShow) Help() string { return "Example: choir job show purchase --last 10" }

// last is how many attempts to show; 0 means all.
func (c *jobShow) last() int {
	switch {
	case c.Last != nil:
		return *c.Last
	case c.JSON():
		return 0
	}
	return tableRounds
}

// Run shows a job.
func (c *jobShow) Run(ctx context.Context, t *cli.Terminal) error {
	if c.last() < 0 {
		return cli.Usage(fmt.Sprintf("--last is %d, want 0 or more", c.last()), "")
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	s, err := jobwatch.Get(ctx, f.Operators(), c.Name, c.last())
	if err != nil {
		return jobError(c.Name, err)
	}
	f.LearnAddresses(ctx)
	v := newJobView(s)
	if v.Terms, err = termsOf(s); err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, v)
	}
	fmt.Fprintf(t.Out, "%s: %s, last trained in round %d%s%s\n", v.Name, v.State, v.Round,
		inBrackets(v.Reason), v.releaseText())
	if v.Terms != nil {
		fmt.Fprint(t.Out, v.Terms)
	} else if s.Terms != "" { // older coordinators tell less, or nothing
		fmt.Fprintln(t.Out, s.Terms)
	}
	if v.ApprovedBy != "" {
		fmt.Fprintln(t.Out, "approved by officer", v.ApprovedBy)
	}
	if v.Epsilon > 0 {
		fmt.Fprintln(t.Out, v.spentText())
	}
	if v.Plan != nil {
		fmt.Fprintln(t.Out, "settings:", v.Plan)
	}
	for _, line := range slices.Concat(v.endText(), v.stepText(), v.slowText()) {
		fmt.Fprintln(t.Out, line)
	}
	for _, n := range v.LeftOut {
		fmt.Fprintf(t.Out, "%s is left out: %s\n", n.Node, n.Reason)
	}
	if i := slices.IndexFunc(v.Rounds, func(r roundView) bool { return r.Cut > 0 }); i >= 0 {
		fmt.Fprintf(t.Out,
			"since round %d compression.range has been too small: %.3g %% of the updates' coordinates were cut in that round; set a larger range\n",
			v.Rounds[i].Round, 100*v.Rounds[i].Cut)
	}
	if i := slices.IndexFunc(v.Rounds, func(r roundView) bool { return r.Erased > 0 }); i >= 0 {
		fmt.Fprintln(t.Out, v.Rounds[i].erasedText())
	}
	if s.Earlier > 0 {
		fmt.Fprintf(t.Out, "%d earlier attempts at rounds are not shown; --last 0 shows all\n", s.Earlier)
	}
	return v.printRounds(t.Out)
}

// termsOf returns a job's terms, nil if the coordinator is too old to send their records.
func termsOf(s *choirv1.JobStatus) (*oversight.Terms, error) {
	records, err := (&audit.Bundle{Records: s.TermRecords}).Decoded()
	if err != nil {
		return nil, cli.WithHint(fmt.Errorf("terms of job %s: %w", s.Name, err), "upgrade this program")
	}
	return oversight.TermsOf(records, s.Name), nil
}

// printRounds prints a line for each attempt. Only a masked job has a column of groups, and only
// one whose trainers report metrics has a column of those.
func (v *jobView) printRounds(out io.Writer) error {
	head := []string{"ROUND", "ATTEMPT", "KIND", "STATE", "INVITED", "ACCEPTED", "REJECTED", "BEFORE"}
	masked := slices.ContainsFunc(v.Rounds, func(r roundView) bool { return r.Masking != nil })
	if masked {
		head = append(head, "GROUPS")
	}
	own := slices.ContainsFunc(v.Rounds, func(r roundView) bool { return r.Metrics.Reported != nil })
	if own {
		head = append(head, "TRAINERS")
	}
	tab := cli.NewTable(append(head, "REASON")...)
	for _, r := range v.Rounds {
		before := ""
		if f := r.Metrics.First(); f != nil {
			before = f.Title + " " + quality.Text(f)
		}
		row := []any{r.Round, r.Attempt, r.Kind, r.Masking.State(r.State), r.Invited, r.Accepted,
			r.Rejected, before}
		if masked {
			row = append(row, r.Masking.Summary())
		}
		if own {
			row = append(row, r.Metrics.OfTrainers())
		}
		tab.Add(append(row, r.Reason)...)
	}
	return tab.Print(out, "no rounds yet")
}

// stepText says how far the open round is, if it is masked.
func (v *jobView) stepText() []string {
	if len(v.Rounds) == 0 {
		return nil
	}
	r := v.Rounds[len(v.Rounds)-1]
	if r.Masking == nil || r.Masking.Step == "" {
		return nil
	}
	return []string{fmt.Sprintf("round %d is at the step %s%s", r.Round, r.Masking.Step,
		inBrackets(r.Masking.Summary()))}
}

func inBrackets(reason string) string {
	if reason == "" {
		return ""
	}
	return " (" + string(plaintext.ShowBidi([]byte(reason))) + ")"
}

func (v *jobView) releaseText() string {
	switch {
	case v.Release == 0:
		return ""
	case v.ReleasedRound > 0 && v.ReleasedRound != v.Round:
		return fmt.Sprintf(", published as release %d, the model of round %d", v.Release, v.ReleasedRound)
	}
	return fmt.Sprintf(", published as release %d", v.Release)
}

func (v *jobView) spentText() string {
	text := fmt.Sprintf("each node has spent at most epsilon %.3f in this job",
		math.Ceil(v.Epsilon*1e3)/1e3)
	if v.HonestPeers > 0 {
		text += fmt.Sprintf(", and %.3f if its peers were honest", math.Ceil(v.HonestPeers*1e3)/1e3)
	}
	return text
}
