package upcmd

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/records"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// upState is the content of up.json, in which choir up records what it did at earlier starts. The
// file holds only facts that cannot be read from the coordinator or the nodes. If it is missing,
// choir up applies the schema and the job again, but does not import into tables that have already
// been used.
type upState struct {
	// Addresses lists every address that the coordinator has had. Nodes may still use old ones.
	Addresses []string `json:"addresses"`
	// Opened is true if choir up has ever been run with --address, which lets other machines
	// connect. The coordinator's port must not change after that, because those machines may depend
	// on it.
	Opened bool `json:"opened,omitempty"`
	// Joined is true once a node outside this directory has enrolled in a single shop's federation.
	Joined bool `json:"joined,omitempty"`
	// The embedded record is that of job.yaml. Jobs has those of the other job files, by path.
	jobRecord
	Jobs map[string]*jobRecord `json:"jobs,omitempty"`
	// `Checked` lists the data files that are shared by several shops and have passed the check
	// that every row belongs to a shop. Each entry is a digest of the data file and shops.yaml.
	Checked []string `json:"checked,omitempty"`
}

// jobRecord holds what choir up has applied from one job file.
type jobRecord struct {
	Shops map[string]importState `json:"shops"`
	Job   appliedJob             `json:"job"`
}

// records returns the records of all job files that the directory has had, by path.
func (p *upState) records() map[string]*jobRecord {
	all := map[string]*jobRecord{shopsfile.Job: &p.jobRecord}
	maps.Copy(all, p.Jobs)
	return all
}

// recordOf returns the record of a job file, and creates it if necessary.
func (p *upState) recordOf(file string) *jobRecord {
	if p.records()[file] == nil {
		p.Jobs[file] = &jobRecord{Shops: map[string]importState{}}
	}
	return p.records()[file]
}

// hasTable reports whether choir up has ever created a table on a shop's node.
func (p *upState) hasTable(shop string) bool {
	for _, r := range p.records() {
		if r.Shops[shop] != (importState{}) {
			return true
		}
	}
	return false
}

// importState holds the digests of the schema and the data file that were last applied to a shop's
// node. The entry is created before the node enrols, so an enrolled node without an entry means
// that up.json was lost.
type importState struct {
	Schema string `json:"schema"`
	// `Rows` is a digest that identifies the last import. It covers the data file and the filter
	// that selects the shop's rows. The same digest is recorded in the table's list of imports.
	Rows string `json:"rows"`
	// Read holds the format options that shops.yaml had at the time of the import.
	Read dialects.Options `json:"read,omitzero"`
	// `File` and `Imported` are set only if several shops share one data file, in which a column
	// identifies each row's shop. `File` is the digest of the whole file. `Imported` is a filter
	// that matches the rows imported so far.
	File     string          `json:"file,omitempty"`
	Imported *readers.Filter `json:"imported,omitempty"`
	// Exports is the setting that shops.yaml had at the last start. ExportsPending is true if no
	// import has passed it to the table yet.
	Exports        records.Exports `json:"exports,omitempty"`
	ExportsPending bool            `json:"exports_pending,omitempty"`
	// Lost is true if the table was lost and has not yet been restored or refilled by an import.
	Lost bool `json:"lost,omitempty"`
}

// unknownRows replaces the digest in importState.Rows when choir up cannot tell which file a node
// has imported. This happens if up.json was lost after the import.
const unknownRows = "unknown"

// appliedJob is the job that was last submitted or updated, with the digest of its files.
type appliedJob struct {
	Name   string `json:"name"`
	Digest string `json:"digest"`
}

// sameFiles compares two digests without their last field, which is the minimum cohort.
func (a appliedJob) sameFiles(b appliedJob) bool {
	const digits = "0123456789"
	return strings.TrimRight(a.Digest, digits) == strings.TrimRight(b.Digest, digits)
}

const stateFile = "up.json"

func readState(folder upfolder.Folder) (p upState, err error) {
	path := folder.Path(stateFile)
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &p)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return p, usererr.WithHint(fmt.Errorf("read %s: %w", path, err),
			"delete the file; choir up will recreate it")
	}
	if p.Shops == nil {
		p.Shops = map[string]importState{}
	}
	if p.Jobs == nil {
		p.Jobs = map[string]*jobRecord{}
	}
	maps.DeleteFunc(p.Jobs, func(_ string, r *jobRecord) bool { return r == nil || r.Shops == nil })
	return p, nil
}

func (d *deployment) saveState() error {
	text, err := json.MarshalIndent(d.state, "", "  ")
	if err != nil {
		return err
	}
	return seal.WriteFile(d.folder.Path(stateFile), append(text, '\n'))
}

// digestOf returns the SHA-256 of a file, or of the names and contents of the files in a directory.
func digestOf(path string) (string, error) {
	sum := sha256.New()
	root, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}
	err = filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
			return err
		}
		file, err := os.Open(name)
		if err != nil {
			return err
		}
		defer file.Close()
		fmt.Fprint(sum, strings.TrimPrefix(name, root))
		_, err = io.Copy(sum, file)
		return err
	})
	return hex.EncodeToString(sum.Sum(nil)), err
}
