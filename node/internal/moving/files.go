package moving

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"choir.example/internal/platform/osfile"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/orders"
	"choir.example/node/internal/restores"
	"choir.example/node/internal/silence"
	"choir.example/node/internal/witness"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// Files holds the decrypted state files that move with a node.
type Files struct {
	Contents map[string][]byte `json:"contents"` // by slash-separated path
	// Masked is true if the node has participated in a masked round.
	Masked bool `json:"masked"`
}

// movedFiles maps the patterns of the files that move to their encryption keys. Apart from
// codeDir, everything else stays behind, in particular keys, personal models and the secret shares
// of an open round.
func movedFiles(dataKey *seal.Box) map[string]*seal.Box {
	own, masks := dataKey.Sub("identity"), dataKey.Sub(masking.Dir)
	return map[string]*seal.Box{
		orders.File: own, "erasures": own, "roster": own, "roots": own, "officers": own,
		silence.File:            own,
		masking.Dir + "/*.used": masks, masking.Dir + "/weights": masks,
		masking.Dir + "/replacements": masks,
		// A backup has the tombstones too, but a node without tables has no backup.
		store.ErasedFileName: dataKey.Sub("store").Sub("forgetting"),
		restores.File:        own,
		witness.File:         nil,
	}
}

func mirrored(dir, name string, box *seal.Box) sealedfile.Mirrored {
	return sealedfile.Mirrored{Dir: dir, Name: filepath.FromSlash(name), Box: box,
		Check: func([]byte) error { return nil }}
}

// ReadFiles reads the files in dir. Open the node first, which validates and repairs them.
func ReadFiles(dir string, dataKey *seal.Box) (f Files, err error) {
	_, missing := os.Stat(filepath.Join(dir, masking.Dir))
	f = Files{Contents: map[string][]byte{}, Masked: missing == nil}
	for pattern, box := range movedFiles(dataKey) {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, name := range names {
			if f.Contents[name], _, err = mirrored(dir, name, box).Read(); err != nil {
				return f, err
			}
		}
	}
	return f, f.readCode(dir)
}

// Write stores the files in dir, encrypted with that directory's key.
func (f Files) Write(dir string, dataKey *seal.Box) error {
	if f.Masked {
		if err := osfile.MkdirAll(filepath.Join(dir, masking.Dir)); err != nil {
			return err
		}
	}
	if _, moved := f.Contents[silence.File]; !moved {
		file := mirrored(dir, silence.File, movedFiles(dataKey)[silence.File])
		if err := file.Write([]byte(silence.Unknown)); err != nil {
			return err
		}
	}
	copies, err := f.writeCode(dir)
	if err != nil {
		return err
	}
	unknown := len(f.Contents) - copies
	for pattern, box := range movedFiles(dataKey) {
		for name, plain := range f.Contents {
			if ok, _ := path.Match(pattern, name); !ok || !filepath.IsLocal(name) {
				continue
			}
			if err := mirrored(dir, name, box).Write(plain); err != nil {
				return err
			}
			unknown--
		}
	}
	if unknown > 0 {
		return fmt.Errorf("the move has %d files that this version does not know; upgrade choir", unknown)
	}
	return nil
}
