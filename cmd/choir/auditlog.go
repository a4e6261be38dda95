package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/auditreport"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/present/groups"
	"choir.example/model"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// auditLog is a coordinator's audit log, verified with the context's root.
type auditLog struct {
	bundle  []byte
	records []audit.Record
	root    string // fingerprint
	asOf    string // its last day
}

// fetchAuditLog fetches the log. It is an error if the log does not verify.
func fetchAuditLog(
	ctx context.Context, t *cli.Terminal, c client.ContextFlag,
) (*auditLog, error) {
	f, err := c.Open(t)
	if err != nil {
		return nil, err
	}
	return fetchAuditLogFrom(ctx, t, f)
}

func fetchAuditLogFrom(
	ctx context.Context, t *cli.Terminal, f *client.Federation,
) (*auditLog, error) {
	stream, err := f.Operators().GetBundle(ctx, &choirv1.BundleRequest{})
	if err != nil {
		return nil, client.Explain(err)
	}
	shown := cli.NewMeter(t.Err, "fetching the audit log")
	b, err := client.ReadBlob(stream.Recv, shown.Bytes)
	shown.Finish()
	if err != nil {
		return nil, err
	}
	f.LearnAddresses(ctx)
	return verifiedLog("the coordinator's audit log", b, f.Root)
}

// verifiedLog verifies and decodes a bundle. name is for errors.
func verifiedLog(name string, b []byte, root string) (*auditLog, error) {
	r := audit.Verify(b, root, clock.Now())
	if !r.OK {
		return nil, fmt.Errorf("%s does not verify: %s", name, failures(r))
	}
	bundle, err := audit.DecodeBundle(b)
	if err != nil {
		return nil, err
	}
	records, err := bundle.Decoded()
	return &auditLog{b, records, root, r.AsOf.Format(time.DateOnly)}, err
}

// auditRounds is `choir audit rounds`.
type auditRounds struct {
	client.ContextFlag
	cli.OutputFlag
	Job string `help:"Only rounds of this job." placeholder:"NAME"`
}

// Help is the text of --help.
func (auditRounds) Help() string {
	return `Fetches the audit log, verifies it with the root of your context, and lists every attempt at a
round.

Example: choir audit rounds --job purchase`
}

// auditedRound is one attempt at a round, gathered from its records.
type auditedRound struct {
	Job     string `json:"job"`
	Round   uint64 `json:"round"`
	Attempt uint32 `json:"attempt"`
	Kind    string `json:"kind"`
	State   string `json:"state"`
	Cohort  int    `json:"cohort"`
	Count   uint64 `json:"accepted"`
	Weight  int64  `json:"weight"`
	Model   string `json:"model,omitempty"`
	Reason  string `json:"reason,omitempty"`
	First   int    `json:"record"` // number of its first record

	Masking *groups.Attempt `json:"masking,omitempty"`
}

// rounds gathers attempts in the order in which they were opened.
func rounds(records []audit.Record, job string) []*auditedRound {
	out := []*auditedRound{}
	find := func(job string, round uint64, attempt uint32) *auditedRound {
		for _, r := range slices.Backward(out) {
			if r.Job == job && r.Round == round && r.Attempt == attempt {
				return r
			}
		}
		return &auditedRound{} // of another job
	}
	maskings := auditreport.Maskings{}
	for i, r := range records {
		maskings.Read(r)
		switch r := r.(type) {
		case *audit.RoundOpened:
			if job == "" || r.Job == job {
				out = append(out, &auditedRound{Job: r.Job, Round: r.Round, Attempt: r.Attempt, State: "open",
					Cohort: len(r.Cohort), First: i, Kind: roundKind(choirv1.RoundKind(r.RoundKind))})
				if m := maskings[r.Job]; m != nil {
					out[len(out)-1].Masking = &m.Attempt
				}
			}
		case *audit.RoundCut:
			a := find(r.Job, r.Round, r.Attempt)
			a.State, a.Count, a.Weight = "cut", r.Count, r.Weight
		case *audit.RoundClosed:
			a := find(r.Job, r.Round, r.Attempt)
			a.State, a.Count, a.Weight = "closed", r.Count, r.Weight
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
func (c *auditRounds) Run(ctx context.Context, t *cli.Terminal) error {
	log, err := fetchAuditLog(ctx, t, c.ContextFlag)
	if err != nil {
		return err
	}
	all := rounds(log.records, c.Job)
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"records": len(log.records), "rounds": all})
	}
	head := strings.Fields("JOB ROUND ATTEMPT KIND STATE COHORT ACCEPTED WEIGHT MODEL")
	masked := slices.ContainsFunc(all, func(r *auditedRound) bool { return r.Masking != nil })
	if masked {
		head = append(head, "GROUPS")
	}
	tab := cli.NewTable(append(head, "REASON")...)
	for _, r := range all {
		row := []any{r.Job, r.Round, r.Attempt, r.Kind, r.Masking.State(r.State), r.Cohort, r.Count,
			r.Weight, r.Model[:min(len(r.Model), 12)]}
		if masked {
			row = append(row, r.Masking.Summary())
		}
		tab.Add(append(row, r.Reason)...)
	}
	return tab.Print(t.Out, "no rounds")
}

// auditShow is `choir audit show`.
type auditShow struct {
	client.ContextFlag
	cli.OutputFlag
	Round uint64 `arg:"" help:"The round's number."`
	Job   string `help:"The job of the round. Needed if several jobs have a round with this number." placeholder:"NAME"`
}

// Help is the text of --help.
func (auditShow) Help() string {
	return `Fetches the audit log, verifies it with the root of your context, and prints the records of a
round: which nodes it invited, which updates it counted, and which model it made. Of a masked
round it also prints groups, thresholds, sharers and survivors.

Example: choir audit show 7 --job purchase`
}

// Run shows a round's records.
func (c *auditShow) Run(ctx context.Context, t *cli.Terminal) error {
	log, err := fetchAuditLog(ctx, t, c.ContextFlag)
	if err != nil {
		return err
	}
	job, err := c.job(rounds(log.records, c.Job))
	if err != nil {
		return err
	}
	type numbered struct {
		Record int             `json:"record"`
		Kind   string          `json:"kind"`
		Fields json.RawMessage `json:"fields"`
	}
	out, maskings := []numbered{}, auditreport.Maskings{}
	for i, r := range log.records {
		maskings.Read(r)
		if j, n, ok := roundOf(r); ok && j == job && n == c.Round {
			fields, err := json.Marshal(readableRecord(r, maskings[job]))
			if err != nil {
				return err
			}
			out = append(out, numbered{i, r.Kind().String(), fields})
		}
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"job": job, "round": c.Round, "records": out})
	}
	fmt.Fprintf(t.Out, "job %s, round %d\n", job, c.Round)
	for _, n := range out {
		if _, err := fmt.Fprintf(t.Out, "%6d  %-16s %s\n", n.Record, n.Kind, n.Fields); err != nil {
			return err
		}
	}
	return nil
}

// job returns the only job that has the round.
func (c *auditShow) job(all []*auditedRound) (string, error) {
	var jobs []string
	for _, r := range all {
		if r.Round == c.Round && !slices.Contains(jobs, r.Job) {
			jobs = append(jobs, r.Job)
		}
	}
	switch len(jobs) {
	case 0:
		return "", cli.WithHint(fmt.Errorf("no round %d is recorded", c.Round),
			"choir audit rounds lists the rounds")
	case 1:
		return jobs[0], nil
	}
	return "", cli.Usage(fmt.Sprintf("jobs %s have a round %d", strings.Join(jobs, ", "), c.Round),
		"name one with --job")
}

// roundOf returns the round that a record is about.
func roundOf(r audit.Record) (job string, round uint64, ok bool) {
	v := reflect.ValueOf(r).Elem()
	j, n := v.FieldByName("Job"), v.FieldByName("Round")
	if !j.IsValid() || !n.IsValid() {
		return "", 0, false
	}
	return j.String(), n.Uint(), true
}

// readableRecord is readableFields with names for the nodes that the records of a masked attempt
// give by their places.
func readableRecord(r audit.Record, m *auditreport.Masking) map[string]any {
	out := readableFields(reflect.ValueOf(r).Elem()).(map[string]any)
	named := func(sets []uint64) (names [][]string) {
		for i, set := range sets {
			names = append(names, groups.Names(m.Members[i], set))
		}
		return names
	}
	switch r := r.(type) {
	case *audit.GroupsFixed:
		delete(out, "groupOf")
		out["members"] = m.Members
	case *audit.SharersFixed:
		out["sharers"] = named(r.Sharers)
	case *audit.GroupsConfirmed:
		out["survivors"] = named(r.Survivors)
	}
	return out
}

// readableFields prepares a record for output: digests in hex, names in lower case, kinds by name,
// and the loss as the mean over examples in nats. It leaves out the job, the round and empty
// digests.
func readableFields(v reflect.Value) any {
	switch v.Kind() {
	case reflect.Struct:
		out := map[string]any{}
		for i := range v.NumField() {
			name, field := v.Type().Field(i).Name, v.Field(i)
			switch {
			case name == "Job" || name == "Round" || field.Kind() == reflect.Array && field.IsZero():
			case name == "RoundKind":
				out["kind"] = roundKind(choirv1.RoundKind(field.Uint()))
			case name == "EvalLoss":
				mean := model.Evaluation{Examples: v.FieldByName("EvalExamples").Int(),
					Loss: field.Int()}.MeanLoss()
				out["evalLoss"] = math.Round(mean*1e6) / 1e6
			default:
				out[strings.ToLower(name[:1])+name[1:]] = readableFields(field)
			}
		}
		return out
	case reflect.Array: // a digest
		b := make([]byte, v.Len())
		reflect.Copy(reflect.ValueOf(b), v)
		return hex.EncodeToString(b)
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return hex.EncodeToString(v.Bytes())
		}
		out := []any{}
		for i := range v.Len() {
			out = append(out, readableFields(v.Index(i)))
		}
		return out
	}
	return v.Interface()
}

// auditExport is `choir audit export`.
type auditExport struct {
	client.ContextFlag
	cli.OutputFlag
	File  string `arg:"" help:"The bundle to write." type:"path"`
	Force bool   `help:"Overwrite an existing file."`
}

// Help is the text of --help.
func (auditExport) Help() string {
	return `Writes the audit log, signed by a majority of the coordinators, for choir audit verify to check
offline.

Example: choir audit export run.bundle`
}

// Run exports the log.
func (c *auditExport) Run(ctx context.Context, t *cli.Terminal) error {
	log, err := fetchAuditLog(ctx, t, c.ContextFlag)
	if err != nil {
		return err
	}
	if err := cli.WriteNew(c.File, log.bundle, c.Force); err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"file": c.File, "records": len(log.records),
			"bytes": len(log.bundle), "root": log.root})
	}
	_, err = fmt.Fprintf(t.Out,
		"%s: %d records, %d bytes; check it with choir audit verify %s --root %s\n", c.File,
		len(log.records),
		len(log.bundle), c.File, log.root)
	return err
}
