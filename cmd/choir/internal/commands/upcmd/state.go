package upcmd

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// upState is up.json: what earlier starts have done, where the parts themselves cannot tell.
// Without the file a start applies the schema and the job again, but imports into no used table.
type upState struct {
	// the coordinator's addresses so far, which nodes may still know it by
	Addresses []string `json:"addresses"`
	// whether --address has fixed the port, on which other machines may depend
	Opened bool                   `json:"opened,omitempty"`
	Shops  map[string]importState `json:"shops"`
	Job    appliedJob             `json:"job"`
	// digests of the combined files in which shops.yaml lists every value, each with that list
	Checked []string `json:"checked,omitempty"`
}

// importState has the digests of the files that a shop's node has last taken. A shop gets its entry
// before its node enrols, so an enrolled node without one means that up.json was lost.
type importState struct {
	Schema string           `json:"schema"`
	Rows   string           `json:"rows"`          // as in the table's list of imports, so with the filter
	Read   dialects.Options `json:"read,omitzero"` // as shops.yaml had it for those rows
	// For a combined file: the digest of the file alone, and all values whose rows were imported.
	File     string          `json:"file,omitempty"`
	Imported *readers.Filter `json:"imported,omitempty"`
	// the table was lost, and waits for a restore or an import
	Lost bool `json:"lost,omitempty"`
}

// unknownRows is importState.Rows if up.json was lost after the node had taken rows.
const unknownRows = "unknown"

// appliedJob is the job that was last submitted or updated, with the digest of its files.
type appliedJob struct {
	Name   string `json:"name"`
	Digest string `json:"digest"`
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
			"remove the file; choir up makes it again")
	}
	if p.Shops == nil {
		p.Shops = map[string]importState{}
	}
	return p, nil
}

func (d *deployment) saveState() error {
	text, err := json.MarshalIndent(d.state, "", "  ")
	if err != nil {
		return err
	}
	return seal.WriteFile(d.folder.Path(stateFile), append(text, '\n'))
}

// digestOf returns the SHA-256 of a file, or of the names and contents of a folder's files.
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
