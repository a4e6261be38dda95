package upcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// fetchJobs returns the named jobs. If there are no names, it returns the jobs that any new node
// would train in.
func fetchJobs(
	ctx context.Context, f *client.Federation, names []string,
) (jobs []*choirv1.JobStatus, err error) {
	named := len(names) > 0
	if !named {
		list, err := f.Operators().ListJobs(ctx, &choirv1.ListJobsRequest{})
		if err != nil {
			return nil, client.Explain(err)
		}
		for _, j := range list.Jobs {
			if slices.Contains([]string{state.JobQueued, state.JobRunning, state.JobResting}, j.State) {
				names = append(names, j.Name)
			}
		}
	}
	for _, name := range names {
		j, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: name, Last: 1})
		if err != nil {
			return nil, client.JobError(name, err)
		}
		if named || len(j.Spec.GetSchema()) > 0 && len(j.Spec.Where) == 0 && !jobspec.IsQuery(j.Spec) {
			jobs = append(jobs, j)
		}
	}
	if jobs == nil {
		return nil, usererr.WithHint(errors.New("no active job is open to all nodes"),
			"see choir job list, and name a job with --job NAME")
	}
	return jobs, nil
}

// describeInvitedJob returns a job's terms and the schema of its table. It reads schemaFile, which
// may be "", only if the coordinators do not know the table's settings.
func describeInvitedJob(
	ctx context.Context, f *client.Federation, j *choirv1.JobStatus, schemaFile string,
) (out invitedJob, err error) {
	if j.Update.GetWaits() != "" { // for example for an approval, so it may never take effect
		j.PendingSpec = nil
	}
	table, err := f.TableSchema(ctx, j)
	switch {
	case err != nil:
	case table == nil:
		err = usererr.WithHint(fmt.Errorf("job %s has no schema", j.Name),
			"add its nodes with choir token create")
	case len(j.TableSettings) > 0:
	case schemaFile != "":
		table, err = rowsfile.ReadTableSchema(schemaFile)
	default:
		err = usererr.WithHint(fmt.Errorf("the coordinators do not know the key and other table "+
			"settings of job %s", j.Name), "upgrade all coordinators, and run choir job update "+j.Name+
			" FILE once with the unchanged job file; or run choir invite in the directory of choir up")
	}
	if err != nil {
		return out, err
	}
	spec := cmp.Or(j.PendingSpec, j.Spec)
	settings, err := jobspec.Settings(spec)
	if err != nil {
		return out, err
	}
	out = invitedJob{Job: j.Name, Model: spec.Model,
		Terms: &terms{spec.Purpose, settings.Privacy, spec.MinimumCohort}}
	err = out.setTable(*table, jobspec.Declare(spec).Devices)
	return out, err
}
