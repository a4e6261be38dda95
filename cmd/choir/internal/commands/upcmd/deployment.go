package upcmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// deployment is the run-time state of the federation that choir up runs from one directory.
type deployment struct {
	t          *cli.Terminal
	version    cli.Version
	folder     upfolder.Folder
	shopsFile  shopsfile.File
	shops      []*shop      // all shops in shops.yaml, running or not
	jobs       []*folderJob // in the order of shops.yaml; set by readJobs
	state      upState
	supervisor supervisor
	// signalStarted unblocks other choir commands that are waiting for choir up to start.
	signalStarted func()
	turn          chan struct{} // see takeTurn

	reimport      []string // the shops whose files are imported again; see Command.Reimport
	reimportTable string   // if set, they are imported only into this table

	address  string             // the coordinator's advertised address
	dial     rpc.Dialer         // connects directly to the local coordinator
	operator *client.Federation // nil until a coordinator has responded
}

// openDeployment reads the shops.yaml in dir. It modifies no files.
func openDeployment(dir string, t *cli.Terminal, version cli.Version) (*deployment, error) {
	for _, name := range []string{"CHOIR_NAME", "CHOIR_ADDRESS"} {
		if os.Getenv(name) != "" {
			return nil, usererr.Usage(name+" must not be set, because it would apply to the coordinator "+
				"and to every node",
				"unset the environment variable")
		}
	}
	d := &deployment{t: t, version: version, folder: upfolder.Folder(dir),
		turn: make(chan struct{}, 1)}
	if dir == "" {
		d.folder = upfolder.Folder(shortPath(cmp.Or(string(upfolder.Nearest()), ".")))
	}
	if !cli.Exists(d.folder.Path(shopsfile.Name)) {
		return nil, usererr.WithHint(fmt.Errorf("%s does not exist", d.folder.Path(shopsfile.Name)),
			"pass a directory created by choir try or choir init: run choir try FILE... --label COLUMN "+
				"--out chain, then choir up chain")
	}
	listed, err := shopsfile.ReadFile(d.dir())
	if err != nil {
		return nil, err
	}
	d.shopsFile = listed
	for _, s := range listed.Shops {
		d.shops = append(d.shops, &shop{Shop: s})
	}
	return d, nil
}

// shopNames returns the names of all shops.
func (d *deployment) shopNames() (names []string) {
	for _, s := range d.shops {
		names = append(names, s.Name)
	}
	return names
}

func (d *deployment) dir() string { return string(d.folder) }

// folderSuffix returns ", in DIR" for a hint that says where to run a command. It returns "" if the
// deployment is in the working directory.
func (d *deployment) folderSuffix() string {
	if filepath.Clean(d.dir()) == "." {
		return ""
	}
	return ", in " + cli.ShellQuote(d.dir())
}

// shortPath returns path relative to the working directory, if possible.
func shortPath(path string) string {
	// If Getwd fails, Rel fails too for an absolute path, and the path is returned unchanged.
	here, _ := os.Getwd()
	if short, err := filepath.Rel(here, path); err == nil {
		return short
	}
	return path
}

// gitignoreText is the .gitignore content that keeps secret keys and data out of git. Do not change
// its first line, because ignoreInGit uses that line to detect that the text was already added.
const gitignoreText = `# Keys and rows, which choir up keeps out of git.
/context/
/coordinator/
/logs/
/nodes/*/
/up.json
/.*.lock
.new-*
*.key
*.passphrase
*.invite
*.token
*.csv
*.tsv
*.jsonl
*.parquet
*.xlsx
`

// prepareFolder writes .gitignore, loads up.json and creates the subdirectories. The caller must
// hold the directory's lock.
func (d *deployment) prepareFolder() (err error) {
	if err := ignoreInGit(d.folder.Path(".gitignore"), gitignoreText); err != nil {
		return err
	}
	if d.state, err = readState(d.folder); err != nil {
		return err
	}
	return errors.Join(osfile.MkdirAll(d.folder.Path("nodes")),
		osfile.MkdirAll(d.folder.Path("logs")))
}

// ignoreInGit appends lines to a .gitignore file, unless the file already contains the first line.
func ignoreInGit(path, lines string) error {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if first, _, _ := strings.Cut(lines, "\n"); bytes.Contains(text, []byte(first)) {
		return nil
	}
	if len(text) > 0 {
		text = append(text, '\n')
	}
	return seal.WriteFile(path, append(text, lines...))
}

func (d *deployment) printf(format string, args ...any) {
	fmt.Fprintf(d.t.Err, format+"\n", args...)
}

// warn prints a non-fatal error and its hint.
func (d *deployment) warn(err error) {
	d.printf("choir: warning: %s", err)
	if hint := hintOf(err); hint != "" {
		d.printf("hint: %s", hint)
	}
}

func hintOf(err error) string {
	if hint, is := errors.AsType[*usererr.Hinted](err); is {
		return hint.Hint
	}
	if cause, is := errors.AsType[*usererr.UsageError](err); is {
		return cause.Hint
	}
	return ""
}
