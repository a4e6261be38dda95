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

// chain is the federation of one folder while choir up runs it.
type chain struct {
	t       *cli.Terminal
	version cli.Version
	folder  upfolder.Folder
	listed  shopsfile.File
	shops   []*shop // all that are listed, also those whose nodes do not run
	job     *jobfile.Submission
	privacy fedavg.Privacy // that job.yaml asks for
	// why job.yaml is no valid job with that privacy; job then lacks it, and is never submitted
	invalid error
	written applied // the job as its files have it now
	model   string  // the job's
	schema  *schemas.Schema
	done    progress
	parts   parts
	started func() // lets the commands go on that wait for the start

	address  string             // of the coordinator, as others know it
	dial     rpc.Dialer         // takes the shortest way to that coordinator
	operator *client.Federation // nil until a coordinator has answered
}

// openChain reads the shops that choir try has listed. It changes nothing.
func openChain(dir string, t *cli.Terminal, version cli.Version) (*chain, error) {
	for _, name := range []string{"CHOIR_NAME", "CHOIR_ADDRESS"} {
		if os.Getenv(name) != "" {
			return nil, usererr.Usage(name+" is set, and would apply to all parts of the federation",
				"unset it")
		}
	}
	ch := &chain{t: t, version: version, folder: upfolder.Folder(dir)}
	if dir == "" {
		ch.folder = upfolder.Folder(shortPath(cmp.Or(string(upfolder.Nearest()), ".")))
	}
	if !cli.Exists(ch.folder.Path(shopsfile.Name)) {
		return nil, usererr.WithHint(fmt.Errorf("there is no %s", ch.folder.Path(shopsfile.Name)),
			"name the folder that choir try has written: choir try FILE... --label COLUMN --out chain, "+
				"then choir up chain")
	}
	listed, err := shopsfile.ReadFile(ch.dir())
	if err != nil {
		return nil, err
	}
	ch.listed = listed
	for _, s := range listed.Shops {
		ch.shops = append(ch.shops, &shop{Shop: s})
	}
	return ch, nil
}

// shopNames returns the names of all shops.
func (ch *chain) shopNames() (names []string) {
	for _, s := range ch.shops {
		names = append(names, s.Name)
	}
	return names
}

func (ch *chain) dir() string { return string(ch.folder) }

// inFolder returns ", in FOLDER" for a hint's command, or nothing if the user is there.
func (ch *chain) inFolder() string {
	if filepath.Clean(ch.dir()) == "." {
		return ""
	}
	return ", in " + cli.ShellWord(ch.dir())
}

// shortPath returns a path as seen from the working directory.
func shortPath(path string) string {
	here, _ := os.Getwd() // without it, the path stays
	if short, err := filepath.Rel(here, path); err == nil {
		return short
	}
	return path
}

// ignored keeps keys and rows out of git.
const ignored = `# Keys and rows, which choir up keeps out of git.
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
func (ch *chain) prepareFolder() (err error) {
	if err := ignoreInGit(ch.folder.Path(".gitignore"), ignored); err != nil {
		return err
	}
	if ch.done, err = readProgress(ch.folder); err != nil {
		return err
	}
	return errors.Join(osfile.MkdirAll(ch.folder.Path("nodes")),
		osfile.MkdirAll(ch.folder.Path("logs")))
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

func (ch *chain) say(format string, args ...any) { fmt.Fprintf(ch.t.Err, format+"\n", args...) }

// warn prints an error that does not end the command.
func (ch *chain) warn(err error) {
	ch.say("choir: warning: %s", format.ShowBidi([]byte(err.Error())))
	if hint := hintOf(err); hint != "" {
		ch.say("hint: %s", hint)
	}
}

func hintOf(err error) string {
	if cure, is := errors.AsType[*usererr.Hinted](err); is {
		return cure.Hint
	}
	if wrong, is := errors.AsType[*usererr.UsageError](err); is {
		return wrong.Hint
	}
	return ""
}
