package upcmd

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/console"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/data/schemas"
)

// summary is what choir up prints when the start is done.
type summary struct {
	Folder      string     `json:"folder"`
	Coordinator string     `json:"coordinator,omitempty"` // its address
	Console     string     `json:"console,omitempty"`     // a URL that works once
	Model       string     `json:"model"`
	Job         string     `json:"job,omitempty"` // how it stands
	Nodes       []nodeLine `json:"nodes"`
	NotStarted  []string   `json:"not_started,omitempty"` // shops whose nodes do not run here
	Prediction  *example   `json:"prediction,omitempty"`
	RootKey     string     `json:"root_key,omitempty"` // absent once it has been taken away

	opened         bool
	combined       bool   // the shops share one file
	continuableJob string // the job, if choir job continue can begin its next run
}

type nodeLine struct {
	Name    string `json:"name"`
	URL     string `json:"url,omitempty"`
	Rows    int    `json:"rows"`
	Release uint64 `json:"release"` // that it serves; 0: none
}

// summarise starts the console, and asks for a first prediction.
func (d *deployment) summarise(ctx context.Context, jobStatus string) summary {
	sum := summary{Folder: d.dir(), Coordinator: d.address, Model: d.model, Job: jobStatus,
		Nodes: []nodeLine{}, opened: d.state.Opened, combined: d.shopsFile.Column() != ""}
	if d.canStartEarly() {
		sum.continuableJob = d.jobOnDisk.Name
	}
	if cli.Exists(d.folder.RootKey()) {
		sum.RootKey = d.folder.RootKey()
	}
	var err error
	if sum.Console, err = d.startConsole(ctx); err != nil {
		d.warn(err)
	}
	for _, s := range d.shops {
		status := s.status()
		if status == nil {
			sum.NotStarted = append(sum.NotStarted, s.Name)
			continue
		}
		line := nodeLine{Name: s.Name, URL: urlOf(s.config), Release: d.servedRelease(s)}
		for _, table := range status.Tables {
			line.Rows += tableimport.CountRows(table)
		}
		if len(sum.Nodes) == 0 && line.Release > 0 {
			sum.Prediction, err = predictExample(ctx, s.config, d.model, d.schema, d.schemaAt(s))
			if err != nil {
				d.warn(fmt.Errorf("no first prediction: %w", err))
			}
		}
		sum.Nodes = append(sum.Nodes, line)
	}
	return sum
}

// schemaAt returns the schema of a shop's table, which may have an owner that the job's lacks.
func (d *deployment) schemaAt(s *shop) *schemas.Schema {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.node == nil { // it has just left or failed
		return d.schema
	}
	table, err := s.node.Tables().Find(d.schema.Name)
	if err != nil || table.Schema() == nil {
		return d.schema
	}
	return table.Schema()
}

func urlOf(file localnode.File) string {
	switch {
	case file.HTTP == "":
		return ""
	case file.Certificate != "":
		return "https://" + file.HTTP
	}
	return "http://" + file.HTTP
}

func (d *deployment) startConsole(ctx context.Context) (url string, err error) {
	if d.operator == nil { // the start has said why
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
	reach := "this machine only; --address HOST:PORT opens it"
	if s.opened {
		reach = "choir invite NAME adds a machine"
	}
	if s.Job != "" {
		fmt.Fprintf(&b, "job          %s\n", s.Job)
	}
	if s.Coordinator != "" {
		fmt.Fprintf(&b, "coordinator  %s (%s)\n", s.Coordinator, reach)
	}
	if s.Console != "" {
		fmt.Fprintf(&b, "console      %s\n", s.Console)
	}
	if s.RootKey != "" {
		fmt.Fprintf(&b, "root key     %s, with its passphrase in %s beside it\n"+
			"             Whoever has both controls the federation. Daily work needs neither, so move\n"+
			"             them to a drive that you lock away: mv %s DRIVE\n", s.RootKey, passphraseFile,
			cli.ShellQuote(filepath.Join(s.Folder, "root."))+"*")
	}
	if s.Prediction != nil {
		fmt.Fprintf(&b, "\nA first prediction, for made-up values:\n  %s\n  %s\n",
			s.Prediction.command(s.Model), s.Prediction.formatOutputs())
	}
	s.printNext(&b)
	_, err := t.Out.Write(b.Bytes())
	return err
}

func (s summary) printNodes(b *bytes.Buffer) {
	tab := cli.NewTable("NODE", "ROWS", "SERVES", "PREDICTIONS AT")
	for _, n := range s.Nodes {
		serves := fmt.Sprintf("%s, release %d", s.Model, n.Release)
		if n.Release == 0 {
			serves = "nothing yet"
		}
		tab.Add(n.Name, n.Rows, serves, n.URL)
	}
	for _, name := range s.NotStarted {
		tab.Add(name, "", "not started; see the warning above", "")
	}
	_ = tab.Print(b, "") // a buffer does not fail
}

func (s summary) printNext(b *bytes.Buffer) {
	b.WriteString("\nThis runs until Ctrl-C. In a second terminal:\n")
	if dir, err := filepath.Abs(s.Folder); err == nil {
		fmt.Fprintf(b, "  cd %s\n", cli.ShellQuote(dir))
	}
	if len(s.Nodes) > 0 {
		node := " --node " + s.Nodes[0].Name
		predictAt, importAt := "", node
		if len(s.NotStarted) > 0 { // the default shop may be among them
			predictAt = node
		}
		if s.combined {
			importAt = ""
		}
		fmt.Fprintf(b, "  choir predict %s%s FILE > scored.csv\n  choir data import%s FILE\n", s.Model,
			predictAt, importAt)
	}
	b.WriteString("  choir status\n")
	if s.continuableJob != "" {
		fmt.Fprintf(b, "  choir job continue %s    # begins the next run now\n", s.continuableJob)
	}
}
