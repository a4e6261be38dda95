package jobcmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// updateCommand is `choir job update`.
type updateCommand struct {
	client.ContextFlag
	cli.OutputFlag
	jobfile.Overrides
	Name string `arg:"" help:"The job's name." identifier:""`
	File string `arg:"" help:"The job's YAML file, with the changes." type:"path"`

	RenewStatistics bool `help:"Ask for terms that let a masked or private job gather its statistics again, and a masked one use windows and trials. An update that trains anew asks for them anyway."`
	Narrow          bool `help:"Allow a schema that lacks columns, values or a part of a range that the job's schema has."`
}

// Help is the text of --help.
func (updateCommand) Help() string {
	return `Reads the file as choir job submit does, and prints what changes. A run under way ends under its old
settings. A second update replaces a pending one, and the job's present file withdraws it. Once an
officer has approved an update that narrows the terms, it stays, and no round opens without it.

With another schema or architecture the next run trains anew. Its model must still beat the served
one, if the two can be compared. Name, model, table and label stay, and protection cannot get
weaker. If the update goes beyond the approved terms, it waits for an officer while the job goes on
as before. Stronger masks end a run under way, and a switch to masks waits for choir job regroup.
After --schema, name that schema in the job's file, too.

Example: choir job update purchase job.yaml --schema grown.yaml`
}

// Run updates a job.
func (c *updateCommand) Run(ctx context.Context, t *cli.Terminal) error {
	file, err := jobfile.ReadContext(ctx, c.File, c.Overrides, t.Err)
	if err != nil {
		return c.addSchemaHint(err)
	}
	if file.Spec.Name != c.Name {
		return usererr.WithHint(fmt.Errorf("%s is the file of job %s, not of %s", c.File, file.Spec.Name,
			c.Name), "write name: "+c.Name+" in it, or start another job with choir job submit")
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	present, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: c.Name, Last: 1})
	if err != nil {
		return client.JobError(c.Name, err)
	}
	reply, err := file.Replace(ctx, f, present, c.RenewStatistics, c.Narrow, t.Err)
	if err != nil {
		return err
	}
	v := newUpdateView(reply.Update)
	if c.Schema != "" && v.Pending {
		fmt.Fprintf(t.Err, "choir: later updates need this schema, too: write schema: %s in %s\n",
			c.Schema, c.File)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, struct {
			Name    string `json:"name"`
			Changed bool   `json:"changed"` // by this command
			*updateView
		}{c.Name, !reply.Update.Repeated, v})
	}
	switch {
	case !v.Pending && reply.Update.Repeated:
		fmt.Fprintf(t.Out, "job %s has these settings already; nothing changes\n", c.Name)
	case !v.Pending:
		fmt.Fprintf(t.Out, "job %s keeps its settings; its pending update is withdrawn\n", c.Name)
	case reply.Update.Repeated:
		fmt.Fprintf(t.Out, "job %s has this update already:\n", c.Name)
	default:
		fmt.Fprintf(t.Out, "job %s is updated:\n", c.Name)
	}
	v.print(t.Out)
	return nil
}

// addSchemaHint replaces the error of reading the job's file if that is a schema.
func (c *updateCommand) addSchemaHint(err error) error {
	if _, notSchema := rowsfile.ReadSchema(c.File); notSchema != nil {
		return err
	}
	return usererr.WithHint(fmt.Errorf("%s is a schema, not a job's file", c.File),
		fmt.Sprintf("run choir job update %s JOBFILE --schema %s", c.Name, c.File))
}

// updateView is a job's pending update.
type updateView struct {
	Pending     bool         `json:"pending"`
	Changes     []changeView `json:"changes"`
	FromScratch bool         `json:"trains_anew"`
	Replaces    bool         `json:"replaces_release"` // without a comparison
	Waits       string       `json:"waits,omitempty"`
	Begins      time.Time    `json:"begins,omitzero"`
}

type changeView struct {
	Key string `json:"key"`
	How string `json:"how"`
}

func newUpdateView(u *choirv1.JobUpdate) *updateView {
	v := &updateView{Pending: len(u.GetChanges()) > 0, Changes: []changeView{},
		FromScratch: u.GetAnew(),
		Replaces:    u.GetReplaces(), Waits: u.GetWaits()}
	for _, c := range u.GetChanges() {
		v.Changes = append(v.Changes, changeView{c.Key, c.How})
	}
	if ms := u.GetBeginsMs(); ms > 0 {
		v.Begins = time.UnixMilli(ms).UTC().Truncate(time.Second)
	}
	return v
}

func (v *updateView) printChanges(out io.Writer) {
	for _, c := range v.Changes {
		fmt.Fprintf(out, "  %s\n", format.OneLine(c.Key+": "+c.How))
	}
}

// print says what changes, and when. It prints nothing unless an update is pending.
func (v *updateView) print(out io.Writer) {
	if !v.Pending {
		return
	}
	v.printChanges(out)
	switch {
	case v.Waits != "":
		fmt.Fprintln(out, "the update waits", v.Waits)
	case v.Begins.IsZero():
		fmt.Fprintln(out, "it takes effect with the next run; the present one keeps the old settings")
	case v.Begins.After(clock.Now()):
		fmt.Fprintln(out, "it takes effect with the next run, at", v.Begins.Format("2006-01-02 15:04 MST"))
	default:
		fmt.Fprintln(out, "it takes effect with the next run, which begins now")
	}
	switch {
	case v.Replaces:
		fmt.Fprintln(out, "that run's model is released without a comparison with an earlier one")
	case v.FromScratch:
		fmt.Fprintln(out, "that run trains anew; its model is released if it beats the served one")
	}
}
