package jobcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// updateCommand implements `choir job update`.
type updateCommand struct {
	client.ContextFlag
	cli.OutputFlag
	jobfile.Overrides
	jobfile.UnmaskFlag
	jobfile.AsIsFlag
	Name string   `arg:"" help:"The job's name." identifier:""`
	File string   `arg:"" help:"The changed YAML job file. With --merge, a schema file." type:"path"`
	More []string `arg:"" optional:"" help:"With --merge, more schema files." type:"path"`

	Merge           bool `help:"Add the values and ranges in the given schema files to the job's schema. No job file is needed."`
	DryRun          bool `help:"Check the update, and list its changes and the nodes that it would exclude, without applying it."`
	RenewStatistics bool `help:"Add permission to recompute statistics to the terms of a masked or private job. A masked job may then also train on recent rows only, and start trial runs. An update that retrains from scratch always requests this permission."`
	Narrow          bool `help:"Allow the new schema to remove columns or values, or to narrow a range."`

	Reset []string `help:"With --narrow, drop the merged and proposed values of these columns, and use the schema file's." placeholder:"COLUMN"`
}

// Help returns the detailed text for --help.
func (updateCommand) Help() string {
	return `A key that the file sets gets its value, a key that was removed from the file gets today's
default, and the rest stay. Defaults that depend on a changed key, such as the architecture, are
chosen again. A masked job stays masked if the file omits privacy.updates. The command prints the
changes.

A run in progress finishes with its old settings. A second update replaces a pending one. To
withdraw a pending update, pass the job's current file. Once an officer has approved an update that
narrows the job terms, it cannot be withdrawn, and no round starts without it. The keys at and
keep_releases apply at once, and need no approval.

If the schema or architecture changes, the next run trains from scratch. Its model must still beat
the served model, if the two are comparable. The name, model, table and label cannot change,
nor can a column's percent key, and privacy protection cannot be weakened. An update that exceeds
the approved terms waits for an officer's approval, while the job continues with its old settings.
Stronger secure aggregation settings end a run in progress, and enabling secure aggregation waits
for choir job regroup. If you use --schema, also set that schema in the job file.

--merge reads drafts, or the files that owners write with choir data schema -o json. Later updates
keep merged and proposed values, except in the columns that --reset names. Every update first lists
the nodes that it would exclude.

Example: choir job update purchase --merge north.json south.json`
}

// Run updates a job.
func (c *updateCommand) Run(ctx context.Context, t *cli.Terminal) error {
	file, err := c.readJobFile(ctx, t)
	if err != nil {
		return err
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	present, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: c.Name, Last: 1})
	if err != nil {
		return client.JobError(c.Name, err)
	}
	var reply *choirv1.SubmitJobReply
	if c.Merge {
		paths := append([]string{c.File}, c.More...)
		if file, err = jobfile.Merged(ctx, f, present, paths, t.Err); err != nil {
			return err
		}
		file.DryRun, file.RenewStatistics = c.DryRun, c.RenewStatistics
		reply, err = file.SendUpdate(ctx, f, present, t.Err)
	} else {
		file.DryRun, file.ResetColumns = c.DryRun, c.Reset
		file.Unmask = c.Unmask
		file.AsIs = c.AsIs
		reply, err = file.Replace(ctx, f, present, c.RenewStatistics, c.Narrow, t.Err)
	}
	if err != nil {
		return err
	}
	v := newUpdateView(reply.Update)
	v.Waits = f.Reader.Address(reply.Update.GetOffers(), v.Waits)[0]
	if c.Schema != "" && v.Pending && !c.DryRun {
		fmt.Fprintf(t.Err, "choir: later updates also need this schema; set schema: %s in %s\n",
			c.Schema, c.File)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, struct {
			Name    string `json:"name"`
			Changed bool   `json:"changed"` // whether this command changed anything
			*updateView
			DryRun   bool                `json:"dry_run,omitempty"`
			Excluded []jobfile.Exclusion `json:"excluded"`
		}{c.Name, (!reply.Update.Repeated || v.Immediate != nil) && !c.DryRun, v, c.DryRun,
			file.Excluded})
	}
	verb := "updated"
	if c.DryRun {
		verb = "dry run: would update"
	}
	for _, change := range v.Immediate {
		fmt.Fprintf(t.Out, "%s job %s: %s: %s\n", verb, c.Name, change.Key, format.OneLine(change.How))
	}
	switch {
	case !v.Pending && reply.Update.Repeated && v.Immediate != nil:
	case !v.Pending && reply.Update.Repeated:
		fmt.Fprintf(t.Out, "job %s already has these settings; nothing was changed\n", c.Name)
	case !v.Pending && present.Update == nil && c.DryRun:
		fmt.Fprintf(t.Out, "dry run: only the table settings of job %s would change\n", c.Name)
	case !v.Pending && present.Update == nil:
		fmt.Fprintf(t.Out, "updated the table settings of job %s; owners apply them with choir data "+
			"schema --accept\n", c.Name)
	case !v.Pending && c.DryRun:
		fmt.Fprintf(t.Out, "dry run: the pending update of job %s would be withdrawn\n", c.Name)
	case c.DryRun:
		fmt.Fprintf(t.Out, "dry run: job %s would have this update:\n", c.Name)
	case !v.Pending:
		fmt.Fprintf(t.Out, "job %s keeps its settings; its pending update was withdrawn\n", c.Name)
	case reply.Update.Repeated:
		fmt.Fprintf(t.Out, "job %s already has this update:\n", c.Name)
	default:
		fmt.Fprintf(t.Out, "updated job %s:\n", c.Name)
	}
	v.print(t.Out)
	if !c.DryRun {
		v.printShortcut(t.Out, present)
	}
	return nil
}

// printShortcut says how to apply the update during the run of a device job, which may take days.
func (v *updateView) printShortcut(out io.Writer, s *choirv1.JobStatus) {
	d := declaredBy(s)
	if !d.Devices || !v.Pending || v.Waits != "" || !v.Begins.IsZero() {
		return
	}
	fmt.Fprintf(out, "to end a run that is waiting for devices and apply the update now, run "+
		"choir job stop %s, then choir job continue %[1]s\n", s.Name)
	if d.Privacy.Protects() {
		fmt.Fprintln(out, "if that run has closed a round, a private job then waits a full interval")
	}
}

// readJobFile checks the arguments and reads the job file. With --merge, there is none.
func (c *updateCommand) readJobFile(
	ctx context.Context, t *cli.Terminal,
) (*jobfile.Submission, error) {
	switch {
	case len(c.Reset) > 0 && !c.Narrow:
		return nil, usererr.Usage("--reset removes values from the job's schema", "add --narrow")
	case c.Merge && (c.Narrow || c.Schema != "" || c.Public != ""):
		return nil, usererr.Usage("--merge cannot be combined with --narrow, --schema or --public",
			"make that change in a separate update")
	case c.Merge:
		return nil, nil
	case len(c.More) > 0:
		return nil, usererr.Usage("an update takes one job file", "to merge schemas, add --merge")
	}
	file, err := jobfile.ReadContext(ctx, c.File, c.Overrides, t.Err)
	if err != nil {
		return nil, c.addSchemaHint(err)
	}
	if file.Spec.Name != c.Name {
		return nil, usererr.WithHint(fmt.Errorf("%s defines job %s, not %s", c.File, file.Spec.Name,
			c.Name), "set name: "+names.Display(c.Name)+
			" in the file, or start a new job with choir job submit")
	}
	return file, nil
}

// addSchemaHint returns a more helpful error than err if the user passed a schema instead of a job
// file. Otherwise it returns err.
func (c *updateCommand) addSchemaHint(err error) error {
	if _, notSchema := rowsfile.ReadSchema(c.File); notSchema != nil {
		return err
	}
	return usererr.WithHint(fmt.Errorf("%s is a schema, not a job file", c.File),
		fmt.Sprintf("run choir job update %s JOBFILE --schema %s; or, to add only its values and "+
			"ranges, add --merge", c.Name, c.File))
}

// updateView describes a change to a job, made with choir job update, that has not taken effect
// yet.
type updateView struct {
	Pending     bool         `json:"pending"`
	Changes     []changeView `json:"changes"`
	FromScratch bool         `json:"trains_anew"`
	// Held says why the new model cannot be compared with the served one, and will be held.
	Held string `json:"held,omitempty"`
	// Replaces is true if the new model is released without being compared with the served one.
	Replaces bool      `json:"replaces_release"`
	Waits    string    `json:"waits,omitempty"`
	Begins   time.Time `json:"begins,omitzero"`
	// Immediate lists the changes that do not wait for the next run.
	Immediate []changeView `json:"immediate,omitempty"`
}

type changeView struct {
	Key string `json:"key"`
	How string `json:"how"`
}

func newUpdateView(u *choirv1.JobUpdate) *updateView {
	v := &updateView{Pending: len(u.GetChanges()) > 0, Changes: []changeView{},
		FromScratch: u.GetAnew(),
		Replaces:    u.GetReplaces(), Held: u.GetHeld(), Waits: u.GetWaits()}
	for _, c := range u.GetChanges() {
		v.Changes = append(v.Changes, changeView{c.Key, c.How})
	}
	for _, c := range u.GetImmediate() {
		v.Immediate = append(v.Immediate, changeView{c.Key, c.How})
	}
	if ms := u.GetBeginsMs(); ms > 0 {
		v.Begins = time.UnixMilli(ms).UTC().Truncate(time.Second)
	}
	return v
}

func (v *updateView) restarts() bool {
	return slices.ContainsFunc(v.Changes, func(c changeView) bool { return c.Key == "restart" })
}

func (v *updateView) printChanges(out io.Writer) {
	for _, c := range v.Changes {
		fmt.Fprintf(out, "  %s\n", format.OneLine(c.Key+": "+format.ShortDurations(c.How)))
	}
}

// print prints the update's changes and when they take effect. It prints nothing if no update is
// pending.
func (v *updateView) print(out io.Writer) {
	if !v.Pending {
		return
	}
	v.printChanges(out)
	switch {
	case v.Waits != "":
		fmt.Fprintln(out, "the update waits", v.Waits)
	case v.Begins.IsZero() && v.restarts():
		fmt.Fprintln(out, "the update takes effect after the current round")
	case v.Begins.IsZero():
		fmt.Fprintln(out, "the update takes effect with the next run; the current run keeps the old "+
			"settings")
	case v.Begins.After(clock.Now()):
		fmt.Fprintln(out, "the update takes effect with the next run, at",
			v.Begins.Format("2006-01-02 15:04 MST"))
	default:
		fmt.Fprintln(out, "the update takes effect with the next run, which starts now")
	}
	switch {
	case v.Held != "":
		fmt.Fprintln(out, "that run's model will be held until you release it, because it cannot be "+
			"compared with the served release: "+v.Held)
	case v.Replaces:
		fmt.Fprintln(out, "that run's model will be released without being compared with an "+
			"earlier release")
	case v.restarts():
		fmt.Fprintln(out, "that run trains from scratch; its model will be released unless it is worse "+
			"than the served model")
	case v.FromScratch:
		fmt.Fprintln(out, "that run trains from scratch; its model will be released if it beats the "+
			"served model")
	}
}
