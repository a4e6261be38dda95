package auditcmd

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/auditreport"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/format"
	"choir.example/internal/present/groups"
	"choir.example/internal/present/oversight"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// showCommand implements `choir audit show`.
type showCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Round uint64 `arg:"" help:"The round number."`
	Job   string `help:"The job that the round belongs to. Required if several jobs have a round with this number." placeholder:"NAME" identifier:""`
}

// Help returns the detailed text for --help.
func (showCommand) Help() string {
	return `Fetches the audit log, verifies it against the root certificate in your context, and prints the
records of a round: the nodes that were invited, the updates that were counted, and the resulting
model. For a round with secure aggregation, it also prints the groups, thresholds, sharers and
survivors.

Example: choir audit show 7 --job purchase`
}

// Run shows a round's records.
func (c *showCommand) Run(ctx context.Context, t *cli.Terminal) error {
	log, err := client.FetchAuditLog(ctx, t, c.ContextFlag)
	if err != nil {
		return err
	}
	job, err := c.jobOfRound(collectAttempts(log.Records, c.Job))
	if err != nil {
		return err
	}
	type numbered struct {
		Record int             `json:"record"`
		Kind   string          `json:"kind"`
		Fields json.RawMessage `json:"fields"`
	}
	out, maskings := []numbered{}, auditreport.Maskings{}
	for i, r := range log.Records {
		maskings.Read(r)
		if j, n, ok := roundOf(r); ok && j == job && n == c.Round {
			fields, err := json.Marshal(readableRecord(r, maskings[job]))
			if err != nil {
				return err
			}
			out = append(out, numbered{i, r.Kind().String(), fields})
		}
	}
	shown := map[string]any{"job": job, "round": c.Round, "records": out}
	title := fmt.Sprintf("job %s, round %d", job, c.Round)
	if terms := oversight.TermsOf(log.Records, job); terms != nil && terms.Question != "" {
		shown["question"] = terms.Question
		title += format.OneLine(", a query on table " + terms.Table + ": " + terms.Question)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, shown)
	}
	fmt.Fprintln(t.Out, title)
	for _, n := range out {
		if _, err := fmt.Fprintf(t.Out, "%6d  %-16s %s\n", n.Record, n.Kind, n.Fields); err != nil {
			return err
		}
	}
	return nil
}

// jobOfRound returns the job that has a round with the requested number. It returns an error unless
// exactly one job does.
func (c *showCommand) jobOfRound(all []*roundAttempt) (string, error) {
	var jobs []string
	for _, r := range all {
		if r.Round == c.Round && !slices.Contains(jobs, r.Job) {
			jobs = append(jobs, r.Job)
		}
	}
	switch len(jobs) {
	case 0:
		return "", usererr.WithHint(fmt.Errorf("the audit log has no round %d", c.Round),
			"run choir audit rounds to list the rounds")
	case 1:
		return jobs[0], nil
	}
	return "", usererr.Usage(fmt.Sprintf("several jobs (%s) have a round %d",
		strings.Join(jobs, ", "), c.Round),
		"select one with --job")
}

// roundOf returns the job and round that a record refers to. ok is false if the record does not
// refer to a round.
func roundOf(r audit.Record) (job string, round uint64, ok bool) {
	v := reflect.ValueOf(r).Elem()
	j, n := v.FieldByName("Job"), v.FieldByName("Round")
	if !j.IsValid() || !n.IsValid() {
		return "", 0, false
	}
	return j.String(), n.Uint(), true
}

// readableRecord converts an audit record to a map for output, with readable field names and
// values. The records of a masked attempt identify nodes only by their index within a group, so
// readableRecord replaces those indexes with node names.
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
		nameSets(out, r.Sets, func(i int) []string { return m.Members[i] })
		if !r.InSets {
			delete(out, "inSets")
			delete(out, "whole")
		}
	case *audit.GroupsCounted:
		nameSets(out, r.Sets, func(i int) []string { return m.Members[r.Groups[i]-1] })
	case *audit.SharersFixed:
		out["sharers"] = named(r.Sharers)
	case *audit.GroupsConfirmed:
		out["survivors"] = named(r.Survivors)
	}
	return out
}

// nameSets stores the node names of each fixed set in out["sets"]. If there are no fixed sets, it
// deletes that map entry. The `sets` argument comes from an audit record, and lists the fixed sets
// within each secure aggregation group.
func nameSets(out map[string]any, sets [][]uint64, members func(group int) []string) {
	var names [][]string
	for i, within := range sets {
		for _, set := range within {
			names = append(names, groups.Names(members(i), set))
		}
	}
	out["sets"] = names
	if names == nil {
		delete(out, "sets")
	}
}

// readableFields converts a record for output. Digests become hex strings, field names start in
// lower case, round kinds become names, and the loss becomes the mean per example in nats. The job,
// the round and empty digests are omitted.
func readableFields(v reflect.Value) any {
	switch v.Kind() {
	case reflect.Struct:
		out := map[string]any{}
		for i := range v.NumField() {
			name, field := v.Type().Field(i).Name, v.Field(i)
			switch {
			case name == "Job" || name == "Round" || field.Kind() == reflect.Array && field.IsZero():
			case (name == "EvalCorrect" || name == "EvalLoss") && field.IsZero() &&
				!v.FieldByName("EvalExamples").IsZero(): // a trainer did not measure it
			case name == "RoundKind":
				out["kind"] = view.RoundKind(choirv1.RoundKind(field.Uint()))
			case name == "EvalLoss":
				mean := model.Evaluation{Examples: v.FieldByName("EvalExamples").Int(),
					Loss: field.Int()}.MeanLoss()
				out["evalLoss"] = math.Round(mean*1e6) / 1e6
			default:
				out[strings.ToLower(name[:1])+name[1:]] = readableFields(field)
			}
		}
		return out
	case reflect.Array: // arrays in audit records are digests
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
