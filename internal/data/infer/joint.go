package infer

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// A joint draft is one schema for the files exported by several nodes. It is built in three steps.
// First, each file is read separately to detect its format options. Then the rows of all files are
// normalised to one format, pooled and profiled like a single file. Finally, each file is validated
// as an import would validate it.

// File is one of several files that need a common schema.
type File struct {
	Name   string
	Reader io.ReadSeeker
	How    readers.CSV
}

// JointOptions holds the options of [FromFiles].
type JointOptions struct {
	DraftOptions
	Choices Choices         // ignored if Schema is set
	Schema  *schemas.Schema // the schema that the files must match; if nil, one is inferred
	// AnyTime lets Choices.Time name a column without dates. The draft then chooses the time column.
	AnyTime bool
	// Forecast gives time series a history even if Choices has no horizon.
	Forecast bool
	// Summaries, if not nil, receives a description of the columns, even if no label can be chosen.
	Summaries *[]Summary
}

// JointDraft is a draft schema that matches several files.
type JointDraft struct {
	*Draft
	Settings       []readers.CSV // the format options of each file
	NodesArePeople bool          // whether the DraftOptions.NodesBy column seems to identify people
	// Overlap is an error if two files share most rows. The schema is valid, but a comparison of
	// federated and local training would be wrong.
	Overlap error
}

// collection holds the state for inferring one schema from several files.
type collection struct {
	drafting bool // false if the caller has supplied the schema

	format  readers.Format
	options DraftOptions
	files   []*nodeFile
	columns []*sharedColumn // the union of the columns of all files

	choices   Choices
	anyTime   bool
	forecast  bool
	single    bool       // whether the schema is for a single node; see FromOneFile
	suggests  bool       // whether the key and the owner column are only suggested
	group     string     // the name of the group column, if any
	remarked  []string   // the names of the columns that hold numbers and remarks
	unjoined  []string   // the columns of dates whose time of day some files lack
	described *[]Summary // see JointOptions.Summaries
	inherited []string   // the names of the columns that inherit

	events      bool   // whether the files are an event log
	eventRemark string // says how to draft an event log, if the files may be one

	nonePending bool // whether the caller has said that no value of the label is pending
	noDelay     bool // whether the caller has said that all labels are final

	smallBytes int64        // the largest size of a file that is not large
	logLimit   int          // see drafter.logLimit
	large      bool         // see drafter.large
	onlyHead   bool         // whether this draft only predicts the schema from the first rows
	plan       *supportPlan // the support that is counted in unrecorded rows, or nil

	guessesYes bool          // whether the caller has named no positive value
	step       time.Duration // the step of the time series that setHistory found, or 0
}

// nodeFile is one node's file with its column profiles.
type nodeFile struct {
	*drafter
	file       io.ReadSeeker
	start      int64  // the offset of the file's first byte
	piped      bool   // whether the file can be read only once
	unlabelled []bool // marks the rows that an import leaves out; nil if there are none

	predicted *importCheck // nil unless the first rows have predicted a schema
}

// rewind prepares the file for another pass. It does nothing for a pipe.
func (e *nodeFile) rewind() error {
	if e.piped {
		return nil
	}
	if _, err := e.file.Seek(e.start, io.SeekStart); err != nil {
		return fmt.Errorf("read %s: %w", e.name, err)
	}
	return nil
}

func newCollection(f readers.Format, files []File, options JointOptions) *collection {
	c := &collection{format: f, options: options.DraftOptions, choices: options.Choices,
		anyTime: options.AnyTime, forecast: options.Forecast, described: options.Summaries,
		smallBytes: largeFileBytes}
	if c.choices.Step != "" && c.choices.Horizon == "" {
		c.choices.Horizon = "1"
	}
	if slices.Equal(c.choices.Pending, []string{None}) {
		c.nonePending = true
		c.choices.Pending = nil
	}
	if IsNoDelay(c.choices.LabelDelay) {
		c.noDelay = true
		c.choices.LabelDelay = ""
	}
	for _, file := range files {
		c.files = append(c.files,
			&nodeFile{drafter: &drafter{name: file.Name, how: file.How}, file: file.Reader})
	}
	return c
}

// FromFiles infers one schema for the files of several nodes. If options.Schema is set, it instead
// detects the format options with which each file matches that schema.
func FromFiles(f readers.Format, files []File, options JointOptions) (*JointDraft, error) {
	c := newCollection(f, files, options)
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
	if options.Schema == nil {
		out.Overlap = c.checkOverlap()
	}
	out.NodesArePeople = options.NodesBy != "" && c.nodesArePeople(out.Schema)
	return &out, nil
}

func (c *collection) draft() (*Draft, error) {
	c.drafting = true
	if err := c.predict(); err != nil {
		return nil, err
	}
	out, err := c.draftSchema()
	if err != nil { // garbled cells may be the cause
		return nil, cmp.Or(c.checkEncoding(nil), err)
	}
	if err := c.checkEncoding(out.Schema); err != nil {
		return nil, err
	}
	return out, nil
}

func (c *collection) draftSchema() (*Draft, error) {
	if c.described != nil {
		defer func() { *c.described = c.summaries() }()
	}
	if err := c.choices.check(c.options.Label, c.files[0].how.Positive); err != nil {
		return nil, err
	}
	c.guessesYes = c.files[0].how.Positive == ""
	for _, e := range c.files {
		if err := c.profileFile(e); err != nil {
			return nil, err
		}
	}
	if err := c.unjoinTimes(); err != nil {
		return nil, err
	}
	if err := c.hideOutliers(c.files, nil); err != nil {
		return nil, err
	}
	if err := c.hideRemarks(); err != nil {
		return nil, err
	}
	warnings, err := c.borrowDateOrder()
	if err != nil {
		return nil, err
	}
	c.match()
	for _, step := range []func() error{
		c.checkNames, c.chooseEventRoles, c.chooseGroup, c.inheritValues, c.markRoles, c.choosePeriods,
		c.countLines,
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	all, out, err := c.draftRows()
	if err != nil {
		return nil, err
	}
	if err := c.checkPendingValues(out.Schema.LabelColumn()); err != nil {
		return nil, err
	}
	c.askAboutOpenRows(all, out)
	c.openCategories(out.Schema)
	out.Warnings = slices.Concat(c.skipOutliers(out), warnings, out.Warnings)
	out.Remarks = append(out.Remarks, named(c.eventRemark)...)
	c.skipUndated(out.Schema)
	c.markUnlabelled(out.Schema)
	if len(c.files) == 1 {
		out.How = c.files[0].how
	}
	if c.suggests {
		if err := c.skipOtherOwners(out); err != nil {
			return nil, err
		}
		c.suggestIdentity(all, out)
	} else {
		if err := c.setOwnerAndKey(all, out); err != nil {
			return nil, err
		}
		if err := c.setHistory(all, out); err != nil {
			return nil, err
		}
		c.setSaleNumber(all, out)
		c.askAboutOwner(all, out)
	}
	c.settleGuests(all, out)
	if err := c.askAboutStatuses(out); err != nil {
		return nil, err
	}
	if c.files[0].how.AsIs {
		out.Questions = slices.DeleteFunc(out.Questions,
			func(q Question) bool { return q.Flag == "as-is" })
	}
	c.setSplitBy(all, out.Schema)
	err = c.withhold(all, out)
	out.Schema.FoldIDs = slices.ContainsFunc(out.Schema.Columns,
		func(c schemas.Column) bool { return schemas.HashesIDs(&c) })
	return out, err
}

// draftRows infers a schema from the rows of all files. It also returns the drafter that holds the
// pooled column profiles.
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
	label, questions, err := c.label()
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
	if err := c.checkRenamed(out.Schema); err != nil {
		return nil, nil, err
	}
	if err := c.checkUnits(out.Schema); err != nil {
		return nil, nil, err
	}
	c.addAliases(out)
	out.How = readers.CSV{}
	out.Warnings = slices.Concat(c.differenceWarnings(out.Schema), out.Warnings)
	if !out.Schema.Baskets && !hasSequence(out.Schema) { // each shop may have its own items
		out.Questions = append(out.Questions, questions...)
	}
	return all, out, nil
}

// profileFile profiles a single file and detects its format options.
func (c *collection) profileFile(e *nodeFile) error {
	if err := e.rewind(); err != nil {
		return err
	}
	var along func(parse.SharedRows) error
	if e.predicted != nil && !c.onlyHead && e.columns == nil {
		along = func(rows parse.SharedRows) error { return c.checkAlong(e, rows) }
	}
	d, err := profileFile(c.format, e.file, drafter{name: e.name, how: e.how, options: c.options,
		choices: c.choices, anyTime: c.anyTime, joint: !c.single, keepsValues: true,
		outliers: e.outliers, remarked: c.remarked, unjoined: c.unjoined, partial: len(c.files) > 1,
		onlyHead: c.onlyHead, large: c.large, logLimit: c.logLimit, plan: c.plan, along: along,
		inherits: inheritance{group: e.inherits.group, columns: e.inherits.columns}})
	if err == nil {
		e.drafter = d
	}
	return err
}

// borrowDateOrder handles files in which it is unclear whether the day or the month comes first, as
// is common in small files. It takes the order from the other files that use the same date
// separator, provided that they all agree. It returns a warning for each such guess.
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
		warnings = append(warnings, fmt.Sprintf("%s: column %s: the order of day and month is "+
			"ambiguous; assuming %s, as in %s", e.name, e.columns[at].name, e.how.Dates, from))
		if err := c.profileFile(e); err != nil {
			return nil, err
		}
	}
	return warnings, nil
}

// dateSeparator returns the character between day and month, or 0 if the dates start with the year.
func (p *profile) dateSeparator() byte {
	if n := len(leadingDigits(p.previous)); n <= 2 && n < len(p.previous) {
		return p.previous[n]
	}
	return 0
}

// skipUndated makes imports skip the rows that have no timestamp, if the schema has a required time
// column. It raises the number of invalid rows that each file may have (SkipBad).
func (c *collection) skipUndated(s *schemas.Schema) {
	for i, e := range c.files {
		if n := c.undated(s, i); n > 0 {
			e.how.SkipBad = max(e.how.SkipBad, e.skipped.Rows+e.outlierRows+n)
		}
	}
}

// undated counts a file's rows that lack a required time.
func (c *collection) undated(s *schemas.Schema, file int) int {
	at := slices.IndexFunc(s.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Time && c.Required })
	if at < 0 || c.column(s.Columns[at].Name).in[file] == nil {
		return 0
	}
	return c.column(s.Columns[at].Name).in[file].missing(c.files[file].rows)
}

// fit detects, for each file, the format options that make the file match the schema s. Options
// that the caller has set take precedence.
func (c *collection) fit(s *schemas.Schema) (*Draft, error) {
	out := &Draft{Schema: s}
	positive := c.files[0].how.Positive
	unfit := slices.DeleteFunc(slices.Clone(c.files), func(e *nodeFile) bool {
		_, err := c.check(e, s)
		return err == nil
	})
	// A derived label needs no positive class. The checks only confirm that a given one matches.
	if schemas.IsDerived(s.LabelColumn()) && !schemas.IsOwnPositive(s.LabelColumn(), positive) {
		positive = ""
		defer func() {
			for _, e := range c.files {
				e.how.Positive = ""
			}
		}()
	}
	if len(unfit) == 0 {
		return out, nil
	}
	for _, e := range c.files {
		given := e.how
		if err := c.profileFile(e); err != nil || !slices.Contains(unfit, e) {
			// Restore the caller's format options if profiling failed, or if the file already
			// matched the schema with those options. The validation below reports any profiling
			// error.
			e.how = given
		}
	}
	err := c.hideOutliers(unfit, s)
	if err != nil {
		return nil, err
	}
	if out.Warnings, err = c.borrowDateOrder(); err != nil {
		return nil, err
	}
	out.Warnings = append(out.Warnings, c.skipOutliers(out)...)
	c.match()
	if label := c.column(s.Label); label != nil && positive != "" && len(c.files) > 1 {
		if err := c.givePositive(label, positive); err != nil {
			return nil, err
		}
	}
	for _, e := range unfit {
		if _, err := c.check(e, s); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// checkAll validates all files as an import would, and records the skipped rows and warnings in
// out.
func (c *collection) checkAll(out *Draft) error {
	var all validate.Skipped
	var unlabelled []string
	for _, e := range c.files {
		s, err := c.check(e, out.Schema)
		if err != nil {
			return err
		}
		all.Rows, all.First = all.Rows+s.Rows, append(all.First, s.First...)
		for _, text := range slices.Concat(s.Warnings, s.SeparatorWarnings) {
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
	// With only one file, `out` already holds the skipped rows and warnings.
	if len(c.files) > 1 {
		all.Notes = out.Skipped.Notes
		out.Skipped = all
	}
	if unlabelled != nil && out.Schema.LabelDelay == "" {
		columns := named(out.Schema.Label, out.Schema.LabelColumn().Since)
		out.Skipped.Notes = append(out.Skipped.Notes, fmt.Sprintf("skipping rows with no value for %s: %s",
			strings.Join(columns, " or "), strings.Join(unlabelled, ", ")))
	}
	return nil
}

// check validates a file as if it were imported into an empty table.
func (c *collection) check(e *nodeFile, s *schemas.Schema) (validate.Skipped, error) {
	if c.onlyHead {
		if e.predicted == nil {
			e.predicted = &importCheck{schema: e.withoutProven(s), how: e.how}
		}
		return validate.Skipped{}, nil
	}
	if result := c.predictedResult(e, s); result != nil {
		return *result, nil
	}
	return c.readAsImport(e, s, e.how, rejectRepeatedKeys(s))
}

// readAsImport reads a file with the import's reader. It passes each row's key, if any, to `each`.
func (c *collection) readAsImport(
	e *nodeFile, s *schemas.Schema, how readers.CSV, each func(line int, key [16]byte) error,
) (validate.Skipped, error) {
	if err := e.rewind(); err != nil || e.piped {
		return validate.Skipped{}, err
	}
	how, table := readers.StreamBaskets(how), s
	how.Earlier = &dialects.Dialect{}
	how.Review = &validate.Review{Draft: c.drafting}
	if schemas.HasPending(s.LabelColumn()) {
		how = readers.KeepPending(how)
	}
	if s.Grow {
		how.Growth = growth.New(s)
		table = how.Growth.Schema()
	}
	keys := schemas.NewKeys(table)
	return c.format.Read(e.file, e.name, s, how, func(line int, row schemas.Row) error {
		if keys == nil {
			return nil
		}
		key, _ := keys.Of(row) // cannot fail: Read rejects rows without a key
		return each(line, key)
	})
}
