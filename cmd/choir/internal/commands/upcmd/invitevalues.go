package upcmd

import (
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

const publicValuesHint = "if the new node may see them, pass --public-values COLUMN; otherwise " +
	"start a federation from drafts, as in docs/how-to/parties.md"

// checkValuesOf refuses a job whose schema lists rare values, also where its file is not at hand.
func (c *InviteCommand) checkValuesOf(j *choirv1.JobStatus) error {
	settings, err := tablespec.Parse(j.TableSettings)
	if err != nil {
		return err
	}
	err = rowsfile.CheckPublic("the schema of job "+j.Name, settings.Local, c.PublicValues)
	if err != nil {
		return usererr.WithHint(err, publicValuesHint)
	}
	return nil
}

// withholdValues keeps the local shops' rare values from an invited party. d may be nil.
//
// Removing values from the invitation's schemas would not help, because an enrolled node receives
// the schemas of jobs and releases, including those that it was not invited for.
func (c *InviteCommand) withholdValues(t *cli.Terminal, d *deployment, inv *invitation) error {
	if d == nil {
		return nil
	}
	for _, j := range d.jobs {
		if j.job.SchemaFile == "" {
			continue
		}
		if err := rowsfile.CheckMayLeave(j.job.SchemaFile, c.PublicValues); err != nil {
			return usererr.WithHint(err, publicValuesHint)
		}
	}
	inv.withholdMarkers(t)
	for i := range inv.MoreJobs {
		inv.MoreJobs[i].withholdMarkers(t)
	}
	return nil
}

// withholdMarkers removes the words for missing values that may come from a single cell.
func (j *invitedJob) withholdMarkers(t *cli.Terminal) {
	var own string
	if j.Dialect.Missing, own = infer.SplitMarkers(j.Dialect.Missing); own != "" {
		fmt.Fprintf(t.Err, "note: the invitation omits %s; if the new node's files need that, pass it "+
			"to choir join\n", dialects.FlagText("missing", own))
	}
}
