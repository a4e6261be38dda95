package infer

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Several nodes each export a file, and need one schema. Each file is first read alone,
// which shows how it is written. Then the rows of all are observed together, in one spelling, and
// drafted like those of one file. Last, each file is read as an import would read it.

// File is one of several files that need a common schema.
type File struct {
	Name   string
	Reader io.ReadSeeker
	How    readers.CSV
}

// JointOptions say what the caller knows about several files.
type JointOptions struct {
	DraftOptions
	Schema  *schemas.Schema // that the files must fit; nil to infer one
	Owner   string          // the owner column; empty to detect it
	NoOwner bool            // the schema is to have no owner
}

// JointDraft is a schema that several files fit. Unlike the draft of one file, the schema has its
// key and its owner, and Key is empty.
type JointDraft struct {
	*Draft
	Settings       []readers.CSV // how each file must be read
	NodesArePeople bool          // whether the column of DraftOptions.NodesBy seems to name people
}

// collection drafts one schema for several files.
type collection struct {
	format  readers.Format
	options DraftOptions
	files   []*nodeFile
	columns []*sharedColumn // the columns of all files

	owner   string // see JointOptions
	noOwner bool
}

// nodeFile is the file of one shop.
type nodeFile struct {
	*drafter
	file io.ReadSeeker
}

// FromFiles infers one schema for the files of several nodes, or finds the settings with which they
// fit a given one.
func FromFiles(f readers.Format, files []File, options JointOptions) (*JointDraft, error) {
	c := &collection{format: f, options: options.DraftOptions, owner: options.Owner,
		noOwner: options.NoOwner}
	for _, file := range files {
		c.files = append(c.files, &nodeFile{&drafter{name: file.Name, how: file.How}, file.Reader})
	}
	var out JointDraft
	var err error
	if options.Schema != nil {
		out.Draft, err = c.fit(options.Schema)
	} else {
		out.Draft, err = c.draft()
	}
	if err != nil {
		return nil, err
	}
	for _, e := range c.files {
		out.Settings = append(out.Settings, e.how)
	}
	out.NodesArePeople = options.NodesBy != "" && c.nodesArePeople(out.Schema)
	return &out, nil
}

func (c *collection) draft() (*Draft, error) {
	for _, e := range c.files {
		if err := c.profileFile(e); err != nil {
			return nil, err
		}
	}
	if err := c.hideOutliers(c.files, nil); err != nil {
		return nil, err
	}
	warnings, err := c.borrowDateOrder()
	if err != nil {
		return nil, err
	}
	c.match()
	if err := c.markOwner(); err != nil {
		return nil, err
	}
	all, out, err := c.draftRows()
	if err != nil {
		return nil, err
	}
	out.Warnings = slices.Concat(c.skipOutliers(out.Schema), c.rareClassWarnings(out.Schema),
		warnings, out.Warnings)
	c.skipUndated(out.Schema)
	if len(c.files) == 1 {
		out.How = c.files[0].how
	}
	if err := c.setOwnerAndKey(all, out); err != nil {
		return nil, err
	}
	return out, nil
}

// draftRows drafts the rows of all files. It also returns what it has observed of them.
func (c *collection) draftRows() (*drafter, *Draft, error) {
	if len(c.files) == 1 {
		e := c.files[0]
		out, err := e.draft()
		if err == nil {
			e.how = out.How
		}
		return e.drafter, out, err
	}
	for _, e := range c.files {
		if err := e.inferEachKind(); err != nil {
			return nil, nil, err
		}
	}
	label, warnings, err := c.label()
	if err != nil {
		return nil, nil, err
	}
	all := c.pool(label)
	if err := c.checkCommon(label); err != nil {
		return nil, nil, err
	}
	out, err := all.draft()
	if err != nil {
		return nil, nil, err
	}
	c.addAliases(out)
	out.How = readers.CSV{}
	out.Warnings = slices.Concat(warnings, c.differenceWarnings(out.Schema), out.Warnings)
	return all, out, nil
}

// profileFile reads a file alone, with the settings that its values call for.
func (c *collection) profileFile(e *nodeFile) error {
	if _, err := e.file.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("read %s: %w", e.name, err)
	}
	d, err := profileFile(c.format, e.file, drafter{name: e.name, how: e.how, options: c.options,
		keepsValues: true, outliers: e.outliers})
	if err == nil {
		e.drafter = d
	}
	return err
}

// borrowDateOrder settles dates that can be read in two ways, as a small shop has them, by the
// files that are written alike and show their order. It returns a warning for each such guess.
func (c *collection) borrowDateOrder() (warnings []string, err error) {
	for _, e := range c.files {
		at := slices.IndexFunc(e.columns,
			func(p *profile) bool { return errors.Is(p.checkAmbiguous(), schemas.ErrDates) })
		if at < 0 || e.how.Dates != "" {
			continue
		}
		orders, from := map[string]bool{}, ""
		for _, other := range c.files {
			for _, p := range other.columns {
				order := p.probe.DateOrder()
				if order != "" && p.fits(schemas.Time) && other != e &&
					p.dateSeparator() == e.columns[at].dateSeparator() {
					orders[order], e.how.Dates, from = true, order, other.name
				}
			}
		}
		if len(orders) != 1 {
			e.how.Dates = ""
			continue
		}
		warnings = append(warnings, fmt.Sprintf("%s: column %s: no date shows the order of day and "+
			"month, so they are read %s, as in %s", e.name, e.columns[at].name, e.how.Dates, from))
		if err := c.profileFile(e); err != nil {
			return nil, err
		}
	}
	return warnings, nil
}

// dateSeparator returns the sign between day and month; 0 if the dates begin with the year.
func (p *profile) dateSeparator() byte {
	if n := len(leadingDigits(p.previous)); n <= 2 && n < len(p.previous) {
		return p.previous[n]
	}
	return 0
}

// skipUndated lets each file leave out its rows without a time, if the schema requires one.
func (c *collection) skipUndated(s *schemas.Schema) {
	at := slices.IndexFunc(s.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Time && c.Required })
	for i := 0; at >= 0 && i < len(c.files); i++ {
		if e, p := c.files[i], c.column(s.Columns[at].Name).in[i]; p != nil {
			e.how.SkipBad = max(e.how.SkipBad, e.skipped.Rows+e.outlierRows+p.missing(e.rows))
		}
	}
}

// fit finds the settings with which each file fits a schema. Those of the caller come first.
func (c *collection) fit(s *schemas.Schema) (*Draft, error) {
	out := &Draft{Schema: s}
	positive := c.files[0].how.Positive
	unfit := slices.DeleteFunc(slices.Clone(c.files), func(e *nodeFile) bool {
		_, err := c.check(e, s)
		return err == nil
	})
	if len(unfit) == 0 {
		return out, nil
	}
	for _, e := range c.files {
		given := e.how
		if err := c.profileFile(e); err != nil || !slices.Contains(unfit, e) {
			e.how = given // if it could not be observed, the check says why
		}
	}
	err := c.hideOutliers(unfit, s)
	if err != nil {
		return nil, err
	}
	if out.Warnings, err = c.borrowDateOrder(); err != nil {
		return nil, err
	}
	out.Warnings = append(out.Warnings, c.skipOutliers(s)...)
	c.match()
	if label := c.column(s.Label); label != nil && positive != "" && len(c.files) > 1 {
		if err := c.givePositive(label, positive); err != nil {
			return nil, err
		}
	}
	for _, e := range unfit {
		_, err := c.check(e, s)
		if err != nil && len(c.files) == 1 { // one file can be tried, whatever its keys are
			refusal := err
			if _, err = c.check(e, s.WithoutKeys()); err == nil {
				out.Warnings = append(out.Warnings, "an import would refuse the file: "+refusal.Error())
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// checkAll reads all files as imports would, and notes what those would say.
func (c *collection) checkAll(out *Draft) error {
	var all validate.Skipped
	var unlabelled []string
	for _, e := range c.files {
		s, err := c.check(e, out.Schema)
		if err != nil {
			return err
		}
		all.Rows, all.First = all.Rows+s.Rows, append(all.First, s.First...)
		for _, text := range slices.Concat(s.Warnings, s.Doubts) {
			if !strings.HasPrefix(text, e.name+":") {
				text = e.name + ": " + text
			}
			all.Warnings = append(all.Warnings, text)
		}
		if s.OneLabel != "" {
			all.Warnings = append(all.Warnings, s.OneLabel)
		}
		if s.NoOutcome > 0 {
			unlabelled = append(unlabelled, fmt.Sprintf("%d in %s", s.NoOutcome, e.name))
		}
	}
	if len(c.files) > 1 { // the draft of a single file has said the same
		out.Skipped = all
	}
	if unlabelled != nil {
		out.Skipped.Notes = append(out.Skipped.Notes, fmt.Sprintf("rows without a value of %s are "+
			"left out: %s", out.Schema.Label, strings.Join(unlabelled, ", ")))
	}
	return nil
}

// check reads a file as the first import into a table would.
func (c *collection) check(e *nodeFile, s *schemas.Schema) (validate.Skipped, error) {
	if _, err := e.file.Seek(0, io.SeekStart); err != nil {
		return validate.Skipped{}, fmt.Errorf("read %s: %w", e.name, err)
	}
	how, table := e.how, s
	how.Earlier = &dialects.Dialect{}
	if s.Grow {
		how.Growth = growth.New(s)
		table = how.Growth.Schema()
	}
	keys, lines := schemas.NewKeys(table), map[[16]byte]int{}
	return c.format.Read(e.file, e.name, s, how, func(line int, row schemas.Row) error {
		if keys == nil {
			return nil
		}
		key, _ := keys.Of(row) // reading refuses a row without one
		if first, seen := lines[key]; seen {
			return fmt.Errorf("the key, %s, is that of line %d; add the columns that tell "+
				"such rows apart to the schema's key", strings.Join(keys.Columns(), " and "), first)
		}
		lines[key] = line
		return nil
	})
}
