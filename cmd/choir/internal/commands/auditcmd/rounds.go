package auditcmd

import (
	"context"
	"encoding/hex"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/auditreport"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/groups"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// roundsCommand implements `choir audit rounds`.
type roundsCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Job string `help:"List only the rounds of this job." placeholder:"NAME" identifier:""`
}

// Help returns the detailed text for --help.
func (roundsCommand) Help() string {
	return `Fetches the audit log, verifies it against the root certificate in your context, and lists every
attempt of every round.

Example: choir audit rounds --job purchase`
}

// roundAttempt summarises the audit records of one attempt of a round.
type roundAttempt struct {
	Job         string `json:"job"`
	Round       uint64 `json:"round"`
	Attempt     uint32 `json:"attempt"`
	Kind        string `json:"kind"`
	State       string `json:"state"`
	Cohort      int    `json:"cohort"`
	Accepted    uint64 `json:"accepted"`
	Weight      int64  `json:"weight"`
	Model       string `json:"model,omitempty"`
	Reason      string `json:"reason,omitempty"`
	FirstRecord int    `json:"record"` // index of the attempt's first record

	Masking *groups.Attempt `json:"masking,omitempty"`
}

// collectAttempts returns the round attempts of the named job, in the order in which they started.
// An empty name selects all jobs.
func collectAttempts(records []audit.Record, job string) []*roundAttempt {
	out := []*roundAttempt{}
	find := func(job string, round uint64, attempt uint32) *roundAttempt {
		for _, r := range slices.Backward(out) {
			if r.Job == job && r.Round == round && r.Attempt == attempt {
				return r
			}
		}
		// The audit record belongs to another job, so its attempt is not in the list. Return a
		// dummy attempt, which the caller can modify without any effect.
		return &roundAttempt{}
	}
	maskings := auditreport.Maskings{}
	for i, r := range records {
		maskings.Read(r)
		switch r := r.(type) {
		case *audit.RoundOpened:
			if job == "" || r.Job == job {
				out = append(out, &roundAttempt{Job: r.Job, Round: r.Round, Attempt: r.Attempt,
					State: "open", Cohort: len(r.Cohort), FirstRecord: i,
					Kind: view.RoundKind(choirv1.RoundKind(r.RoundKind))})
				if m := maskings[r.Job]; m != nil {
					out[len(out)-1].Masking = &m.Attempt
				}
			}
		case *audit.Admitted:
			find(r.Job, r.Round, r.Attempt).Cohort += len(r.Devices)
		case *audit.RoundCut:
			a := find(r.Job, r.Round, r.Attempt)
			a.State, a.Accepted, a.Weight = "cut", r.Count, r.Weight
		case *audit.RoundClosed:
			a := find(r.Job, r.Round, r.Attempt)
			a.State, a.Accepted, a.Weight = "closed", r.Count, r.Weight
			if r.Model != [32]byte{} {
				a.Model = hex.EncodeToString(r.Model[:])
			}
		case *audit.RoundAbandoned:
			a := find(r.Job, r.Round, r.Attempt)
			a.State, a.Reason = "abandoned", r.Reason
		}
	}
	return out
}

// Run lists rounds.
func (c *roundsCommand) Run(ctx context.Context, t *cli.Terminal) error {
	log, err := client.FetchAuditLog(ctx, t, c.ContextFlag)
	if err != nil {
		return err
	}
	all := collectAttempts(log.Records, c.Job)
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"records": len(log.Records), "rounds": all})
	}
	head := strings.Fields("JOB ROUND ATTEMPT KIND STATE COHORT ACCEPTED WEIGHT MODEL")
	masked := slices.ContainsFunc(all, func(r *roundAttempt) bool { return r.Masking != nil })
	if masked {
		head = append(head, "GROUPS")
	}
	tab := cli.NewTable(append(head, "REASON")...)
	for _, r := range all {
		row := []any{r.Job, r.Round, r.Attempt, r.Kind, r.Masking.State(r.State), r.Cohort,
			r.Accepted, r.Weight, r.Model[:min(len(r.Model), 12)]}
		if masked {
			row = append(row, r.Masking.Summary())
		}
		tab.Add(append(row, r.Reason)...)
	}
	return tab.Print(t.Out, "no rounds")
}
