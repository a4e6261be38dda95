package upcmd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/fedavg"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/rpc/jobwatch"
	"choir.example/internal/usererr"
)

// folderJob is one of a deployment's jobs, with the table that it trains on.
type folderJob struct {
	*deployment
	file    string     // path of the job file within the directory
	record  *jobRecord // the job file's part of up.json
	job     *jobfile.Submission
	privacy fedavg.Privacy // the privacy settings in the job file
	// jobErr is set if the privacy settings conflict with the rest of the job file. The job is then
	// loaded without its privacy settings and is never submitted.
	jobErr       error
	jobOnDisk    appliedJob // name and digest of the job's current files
	model        string     // name of the job's model
	schema       *schemas.Schema
	schemaDigest string
	status       string // description of the job's status at the end of start-up

	initial  map[string]nodeContents // by shop
	positive map[string]string       // by shop: the word for true in this job's label
}

// readJobs reads the job files that shops.yaml lists, and checks that they can run together.
func (d *deployment) readJobs(ctx context.Context) error {
	for _, file := range d.shopsFile.Jobs {
		j := &folderJob{deployment: d, file: file, record: d.state.recordOf(file),
			initial: map[string]nodeContents{}, positive: map[string]string{}}
		if err := j.readJob(ctx); err != nil {
			return err
		}
		if err := j.checkExports(); err != nil {
			return err
		}
		for _, other := range d.jobs {
			if err := j.checkBeside(other); err != nil {
				return err
			}
		}
		d.jobs = append(d.jobs, j)
	}
	for _, j := range d.jobs {
		if err := j.readPositive(); err != nil {
			return err
		}
	}
	return nil
}

func (j *folderJob) checkBeside(other *folderJob) error {
	switch {
	case j.jobOnDisk.Name == other.jobOnDisk.Name || j.model == other.model:
		return usererr.WithHint(fmt.Errorf("%s and %s name the same job or model", other.file, j.file),
			"give each job file its own name and model")
	case j.schema.Name == other.schema.Name && j.schemaDigest != other.schemaDigest:
		return usererr.WithHint(fmt.Errorf("%s and %s are different schemas for the same table, %s",
			other.job.SchemaFile, j.job.SchemaFile, j.schema.Name), "for a second table, change the "+
			"name in the new schema; to share the table, use one schema file in both jobs")
	}
	return nil
}

// readPositive finds each shop's `positive` option, the only format option that depends on the
// label. The options in shops.yaml describe the label of job.yaml, or else of the first job. For a
// job in a subdirectory, choir try has written another shops.yaml there.
func (j *folderJob) readPositive() (err error) {
	var shops []shopsfile.Shop
	main := j.jobs[max(0, slices.Index(j.shopsFile.Jobs, shopsfile.Job))]
	switch dir := filepath.Dir(j.file); {
	case dir != "." && cli.Exists(j.folder.Path(dir, shopsfile.Name)):
		shops, err = shopsfile.Read(j.folder.Path(dir))
	case j.schema.Label == main.schema.Label:
		shops = j.shopsFile.Shops
	}
	for _, s := range shops {
		j.positive[s.Name] = s.Read.Positive
	}
	return err
}

// readOptions returns the format options with which the job's table reads a shop's file.
func (j *folderJob) readOptions(s *shop) dialects.Options {
	read := s.Read
	read.Positive = j.positive[s.Name]
	return read
}

// jobOfTable returns the first job that trains on a table, or nil. That job imports the rows.
func (d *deployment) jobOfTable(name string) *folderJob {
	for _, j := range d.jobs {
		if j.schema.Name == name {
			return j
		}
	}
	return nil
}

// tableJobs returns one job for each table.
func (d *deployment) tableJobs() []*folderJob {
	return slices.DeleteFunc(slices.Clone(d.jobs),
		func(j *folderJob) bool { return d.jobOfTable(j.schema.Name) != j })
}

// subject names a shop in a message, and also the job's table if there are several.
func (j *folderJob) subject(s *shop) string {
	if len(j.tableJobs()) > 1 {
		return s.Name + ", table " + j.schema.Name
	}
	return s.Name
}

// target is like subject, but follows --node or --reimport in a suggested command.
func (j *folderJob) target(s *shop) string {
	if len(j.tableJobs()) > 1 {
		return s.Name + " --table " + cli.ShellQuote(j.schema.Name)
	}
	return s.Name
}

// train applies all job files, and then follows each job. An error stops choir up only if nothing
// depends on the federation yet.
func (d *deployment) train(ctx context.Context) error {
	f, err := d.operatorClient(ctx)
	errs := []error{err}
	if err == nil {
		if err := d.recordLocalNodes(ctx, f); err != nil && ctx.Err() == nil {
			d.warn(fmt.Errorf("record this directory's nodes, which cannot hide others: %w", err))
		}
		errs = make([]error, len(d.jobs))
		for i, j := range d.jobs {
			errs[i] = j.apply(ctx, f)
		}
		d.warnAboutUnlistedJobs(ctx, f)
		for i, j := range d.jobs {
			if errs[i] == nil {
				j.status, errs[i] = j.follow(ctx, f)
			}
		}
	}
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	for i, err := range errs {
		if ctx.Err() != nil || i == len(errs)-1 && !d.isInUse(ctx) {
			return err
		}
		d.warn(err)
	}
	return ctx.Err()
}

// warnAboutUnlistedJobs names the active jobs whose files were removed from shops.yaml.
func (d *deployment) warnAboutUnlistedJobs(ctx context.Context, f *client.Federation) {
	for file, r := range d.state.records() {
		current := func(j *folderJob) bool { return j.file == file || j.jobOnDisk.Name == r.Job.Name }
		if r.Job.Name == "" || slices.ContainsFunc(d.jobs, current) {
			continue
		}
		if s, err := jobwatch.Get(ctx, f.Operators(), r.Job.Name, 1); err == nil && isActive(s.State) {
			d.printf("job %s still trains, although %s does not list %s; stop it with choir job stop %[1]s",
				r.Job.Name, shopsfile.Name, file)
		}
	}
}
