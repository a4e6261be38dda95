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
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/present/format"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// deployment is the federation of one folder while choir up runs it.
type deployment struct {
	t         *cli.Terminal
	version   cli.Version
	folder    upfolder.Folder
	shopsFile shopsfile.File
	shops     []*shop // all that are listed, also those whose nodes do not run
	job       *jobfile.Submission
	privacy   fedavg.Privacy // that job.yaml asks for
	// why job.yaml is no valid job with that privacy; job then lacks it, and is never submitted
	jobErr        error
	jobOnDisk     appliedJob // the job as its files have it now
	model         string     // the job's
	schema        *schemas.Schema
	state         upState
	supervisor    supervisor
	signalStarted func() // lets the commands go on that wait for the start

	address  string             // of the coordinator, as others know it
	dial     rpc.Dialer         // takes the shortest way to that coordinator
	operator *client.Federation // nil until a coordinator has answered
}

// openDeployment reads the shops that choir try has listed. It changes nothing.
func openDeployment(dir string, t *cli.Terminal, version cli.Version) (*deployment, error) {
	for _, name := range []string{"CHOIR_NAME", "CHOIR_ADDRESS"} {
		if os.Getenv(name) != "" {
			return nil, usererr.Usage(name+" is set, and would apply to all parts of the federation",
				"unset it")
		}
	}
	d := &deployment{t: t, version: version, folder: upfolder.Folder(dir)}
	if dir == "" {
		d.folder = upfolder.Folder(shortPath(cmp.Or(string(upfolder.Nearest()), ".")))
	}
	if !cli.Exists(d.folder.Path(shopsfile.Name)) {
		return nil, usererr.WithHint(fmt.Errorf("there is no %s", d.folder.Path(shopsfile.Name)),
			"name the folder that choir try has written: choir try FILE... --label COLUMN --out chain, "+
				"then choir up chain")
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

// folderSuffix returns ", in FOLDER" for a hint's command, or nothing if the user is there.
func (d *deployment) folderSuffix() string {
	if filepath.Clean(d.dir()) == "." {
		return ""
	}
	return ", in " + cli.ShellQuote(d.dir())
}

// shortPath returns a path as seen from the working directory.
func shortPath(path string) string {
	here, _ := os.Getwd() // without it, the path stays
	if short, err := filepath.Rel(here, path); err == nil {
		return short
	}
	return path
}

// gitignoreText keeps keys and rows out of git.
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

// prepareFolder needs the folder's lock.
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

// ignoreInGit appends lines to a .gitignore, unless it has the first of them.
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

// warn prints an error that does not end the command.
func (d *deployment) warn(err error) {
	d.printf("choir: warning: %s", format.ShowBidi([]byte(err.Error())))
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
