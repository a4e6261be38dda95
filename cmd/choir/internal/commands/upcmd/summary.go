package upcmd

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/console"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// summary is the output that choir up prints when start-up is complete.
type summary struct {
	Folder      string     `json:"folder"`
	Coordinator string     `json:"coordinator,omitempty"` // the coordinator's address
	Console     string     `json:"console,omitempty"`     // a single-use URL
	Model       string     `json:"model"`
	Job         string     `json:"job,omitempty"` // description of the job's status
	Nodes       []nodeLine `json:"nodes"`
	NotStarted  []string   `json:"not_started,omitempty"` // shops whose nodes are not running
	Moved       []string   `json:"moved,omitempty"`       // shops that run on other machines now
	Prediction  *example   `json:"prediction,omitempty"`
	// Jobs describes every job. Model, Job, Prediction and the releases in Nodes refer to the first.
	Jobs []jobLine `json:"jobs"`
	// Awaited lists the parties in shops.yaml that have not joined yet.
	Awaited []string `json:"awaited,omitempty"`
	// RootKey is the path of the root key. It is omitted once the key has been moved away.
	RootKey string `json:"root_key,omitempty"`

	schema        *schemas.Schema // of the first job
	opened        bool
	combined      bool // true if the shops share one data file
	severalTables bool
}

type jobLine struct {
	Name   string     `json:"name"`
	Model  string     `json:"model"`
	Table  string     `json:"table"`
	Status string     `json:"status,omitempty"`
	Nodes  []nodeLine `json:"nodes"` // with the rows of this job's table

	continuable bool // choir job continue can start the next run early
}

type nodeLine struct {
	Name    string `json:"name"`
	URL     string `json:"url,omitempty"`
	Rows    int    `json:"rows"`
	Release uint64 `json:"release"` // the release that the node serves; 0 means none
}

// summarise starts the console, requests a sample prediction and returns the summary.
func (d *deployment) summarise(ctx context.Context) summary {
	first := d.jobs[0]
	sum := summary{Folder: d.dir(), Coordinator: d.address, Model: first.model, Job: first.status,
		Nodes: []nodeLine{}, Awaited: d.awaitedParties(ctx), opened: d.state.Opened,
		combined: d.shopsFile.Column() != "", severalTables: len(d.tableJobs()) > 1, schema: first.schema}
	for _, j := range d.jobs {
		sum.Jobs = append(sum.Jobs, jobLine{Name: j.jobOnDisk.Name, Model: j.model, Table: j.schema.Name,
			Status: j.status, Nodes: []nodeLine{}, continuable: j.canStartEarly() && len(sum.Awaited) == 0})
	}
	if cli.Exists(d.folder.RootKey()) {
		sum.RootKey = d.folder.RootKey()
	}
	var err error
	if sum.Console, err = d.startConsole(ctx); err != nil {
		d.warn(err)
	}
	for _, s := range d.shops {
		if s.config.MovedTo() != "" {
			sum.Moved = append(sum.Moved, s.Name)
			continue
		}
		status := s.status()
		if status == nil {
			sum.NotStarted = append(sum.NotStarted, s.Name)
			continue
		}
		for i, j := range d.jobs {
			sum.Jobs[i].Nodes = append(sum.Jobs[i].Nodes, j.lineOf(s, status.Tables))
		}
		line := first.lineOf(s, nil)
		for _, table := range status.Tables {
			line.Rows += tableimport.CountRows(table)
		}
		if len(sum.Nodes) == 0 && line.Release > 0 {
			sum.Prediction, err = predictExample(ctx, s.config, first.model, first.schema, first.schemaAt(s))
			if err != nil {
				d.warn(fmt.Errorf("the sample prediction failed: %w", err))
			}
		}
		sum.Nodes = append(sum.Nodes, line)
	}
	return sum
}

func (j *folderJob) lineOf(s *shop, tables []store.Table) nodeLine {
	line := nodeLine{Name: s.Name, URL: s.config.URL(), Release: j.servedRelease(s)}
	for _, table := range tables {
		if table.Name == j.schema.Name {
			line.Rows = tableimport.CountRows(table)
		}
	}
	return line
}

// schemaAt returns the schema of a shop's table, which may have an owner column that the job's
// schema lacks.
func (j *folderJob) schemaAt(s *shop) *schemas.Schema {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.node == nil { // the node has just left or failed
		return j.schema
	}
	table, err := s.node.Tables().Find(j.schema.Name)
	if err != nil || table.Schema() == nil {
		return j.schema
	}
	return table.Schema()
}

func (d *deployment) startConsole(ctx context.Context) (url string, err error) {
	// There is no connection, because no coordinator responded during start-up. That has already
	// been reported.
	if d.operator == nil {
		return "", nil
	}
	p := console.New(d.operator)
	l, err := p.Listen()
	if err != nil {
		return "", err
	}
	d.supervisor.spawn(ctx, func(ctx context.Context) error {
		defer p.Close()
		return p.Serve(ctx, l)
	})
	return p.URL(), nil
}

func (s summary) print(t *cli.Terminal, asJSON bool) error {
	if asJSON {
		return cli.PrintJSON(t.Out, s)
	}
	var b bytes.Buffer
	b.WriteString("\n")
	s.printNodes(&b)
	b.WriteString("\n")
	reach := "this machine only; use --address HOST:PORT to let other machines join"
	if s.opened {
		reach = "add a machine with choir invite NAME"
	}
	for _, j := range s.Jobs {
		if j.Status != "" && len(s.Jobs) > 1 {
			fmt.Fprintf(&b, "job          %s: %s\n", j.Name, j.Status)
		} else if j.Status != "" {
			fmt.Fprintf(&b, "job          %s\n", j.Status)
		}
	}
	if s.Coordinator != "" {
		fmt.Fprintf(&b, "coordinator  %s (%s)\n", s.Coordinator, reach)
	}
	if s.Console != "" {
		fmt.Fprintf(&b, "console      %s\n", s.Console)
	}
	if s.RootKey != "" && !cli.Exists(filepath.Join(s.Folder, passphraseFile)) {
		fmt.Fprintf(&b, "root key     %s\n             Daily work does not need it, so move it to a drive "+
			"that you keep locked away.\n", s.RootKey)
	} else if s.RootKey != "" {
		fmt.Fprintf(&b, "root key     %s (its passphrase is in %s, in the same directory)\n"+
			"             Anyone who has both files controls the federation. Daily work needs neither, "+
			"so\n             move them to a drive that you keep locked away: mv %s DRIVE\n",
			s.RootKey, passphraseFile,
			cli.ShellQuote(filepath.Join(s.Folder, "root."))+"*")
	}
	if s.Prediction != nil {
		fmt.Fprintf(&b, "\nA sample prediction, for synthetic input values:\n  %s\n  %s\n",
			s.Prediction.command(s.Model, s.exampleAt()), s.Prediction.formatOutputs())
	}
	if s.Prediction != nil && s.Prediction.postEvent != "" {
		fmt.Fprintf(&b, "\nThe shop's server posts each event, and the visitor's next request reflects "+
			"it:\n  %s\n", s.Prediction.postEvent)
	}
	s.printNext(&b)
	_, err := t.Out.Write(b.Bytes())
	return err
}

func (s summary) printNodes(b *bytes.Buffer) {
	tab := cli.NewTable("NODE", "ROWS", "SERVES", "PREDICTIONS AT")
	for _, j := range s.Jobs {
		for _, n := range j.Nodes {
			serves := fmt.Sprintf("%s, release %d", j.Model, n.Release)
			if n.Release == 0 {
				serves = "nothing yet"
			}
			tab.Add(n.Name, n.Rows, serves, n.URL)
		}
	}
	for _, name := range s.NotStarted {
		tab.Add(name, "", "not started; see the warning above", "")
	}
	for _, name := range s.Moved {
		tab.Add(name, "", "moved to another machine", "")
	}
	_ = tab.Print(b, "No node runs on this machine.") // writing to a buffer cannot fail
}

// predictAt returns a flag that selects a running node, if the default or an input could select one
// that does not run here.
func (s summary) predictAt() string {
	if len(s.NotStarted)+len(s.Moved) == 0 {
		return ""
	}
	return " --node " + s.Nodes[0].Name
}

// exampleAt is like predictAt for the sample prediction, which is the first node's own.
func (s summary) exampleAt() string {
	if len(s.Nodes) > 1 {
		return " --node " + s.Nodes[0].Name
	}
	return s.predictAt()
}

func (s summary) printNext(b *bytes.Buffer) {
	b.WriteString("\nThe federation runs until you press Ctrl-C. In a second terminal, you can run:\n")
	if dir, err := filepath.Abs(s.Folder); err == nil {
		fmt.Fprintf(b, "  cd %s\n", cli.ShellQuote(dir))
	}
	if len(s.Nodes) > 0 {
		importAt := " --node " + s.Nodes[0].Name
		if s.combined {
			importAt = ""
		}
		if s.severalTables {
			importAt += " --all-tables"
		}
		fmt.Fprintf(b, "  choir predict %s%s %s\n  choir data import%s FILE\n", s.Model,
			s.predictAt(), predictArguments(s.schema), importAt)
	}
	for _, name := range s.Awaited {
		fmt.Fprintf(b, "  choir invite %s\n", name)
	}
	if len(s.Nodes)+len(s.Awaited) == 0 {
		b.WriteString("  choir invite NAME\n")
	}
	b.WriteString("  choir status\n")
	for _, j := range s.Jobs {
		if j.continuable {
			fmt.Fprintf(b, "  choir job continue %s    # start the next training run now\n", j.Name)
		}
	}
}
