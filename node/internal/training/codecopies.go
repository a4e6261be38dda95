package training

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	outside "choir.example/internal/job/trainer"
	"choir.example/internal/job/trainercode"
	"choir.example/internal/platform/osfile"
	"choir.example/model"
	"choir.example/privacy/seal"
)

// codeCopies is the directory in which a node saves each version of its own trainer that a job or a
// release has needed. Only the node's trainer supplies copies, so no job can add code. PruneCode
// removes them.
type codeCopies string

func (dir codeCopies) path(files trainercode.Files) string {
	return filepath.Join(string(dir), files.Digest()+".json")
}

func (dir codeCopies) save(code *outside.Code) error {
	body, err := json.Marshal(code)
	if err != nil {
		return err
	}
	if err := osfile.MkdirAll(string(dir)); err != nil {
		return err
	}
	return seal.WriteParts(dir.path(code.Files), body)
}

// load returns the copy of some code, or nil if it is missing or damaged.
func (dir codeCopies) load(files trainercode.Files) *outside.Code {
	code := &outside.Code{}
	body, err := os.ReadFile(dir.path(files))
	if err != nil || json.Unmarshal(body, code) != nil || !code.IsComplete(files) {
		return nil
	}
	return code
}

const notePrefix = "release-"

// notePath returns the file that lists the code with which the node first served a model that
// names none. It depends on the weights, because a rollback gives them a new version number.
func (dir codeCopies) notePath(m *model.Model) string {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q", m.Name, m.External.Job)
	for part := range slices.Chunk(m.Params, 1<<16) {
		_ = binary.Write(h, binary.LittleEndian, part) // cannot fail for a hash
	}
	return filepath.Join(string(dir), fmt.Sprintf("%s%x.json", notePrefix, h.Sum(nil)))
}

// remember saves a copy of some code, and makes it the code of a model that names none.
func (dir codeCopies) remember(m *model.Model, code *outside.Code) error {
	if err := dir.save(code); err != nil {
		return err
	}
	body, err := json.Marshal(code.Files)
	if err != nil {
		return err
	}
	return seal.WriteParts(dir.notePath(m), body)
}

// codeOf returns the code that a model names, or else the remembered code if its copy still exists.
func (dir codeCopies) codeOf(m *model.Model) trainercode.Files {
	if len(m.External.Code) > 0 {
		return m.External.Code
	}
	if files := readNote(dir.notePath(m)); dir.load(files) != nil {
		return files
	}
	return nil
}

// readNote returns the code that a note lists, or nil if the note is missing or damaged.
func readNote(path string) (files trainercode.Files) {
	body, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(body, &files) != nil {
		return nil
	}
	return files
}
