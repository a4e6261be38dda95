package releases

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"choir.example/internal/platform/osfile"
	"choir.example/internal/sealedfile"
)

// The blob's id covers all of a saved release but its version. With a bit flipped there, the node
// would answer under a wrong version, and refuse later releases as older. So the version has a
// spare: its eight bytes, the first eight of the id, and a CRC-32 of both.

func (f *Follower) spareVersionPath(path string) string {
	return filepath.Join(f.Dir, sealedfile.SpareDir, filepath.Base(path)+".version")
}

func spareVersion(version uint64, id [32]byte) []byte {
	b := append(binary.BigEndian.AppendUint64(nil, version), id[:8]...)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// saveSpareVersion writes the spare of a saved release. After a failure the release has none.
func (f *Follower) saveSpareVersion(path string) {
	spare := f.spareVersionPath(path)
	if osfile.MkdirAll(filepath.Dir(spare)) == nil {
		_ = os.WriteFile(spare, spareVersion(releaseHeader(path)), 0o600)
	}
}

// RepairVersions restores the damaged versions of saved releases. Call it before they are read.
func (f *Follower) RepairVersions() {
	names, _ := fs.Glob(os.DirFS(f.Dir), releasePrefix+"*"+releaseSuffix) // the pattern is valid
	for _, name := range names {
		path := filepath.Join(f.Dir, name)
		version, id := releaseHeader(path)
		spare, _ := os.ReadFile(f.spareVersionPath(path))
		switch {
		case len(spare) < 8 || string(spare) != string(spareVersion(binary.BigEndian.Uint64(spare), id)):
			f.saveSpareVersion(path) // it was damaged, or of another release
		case binary.BigEndian.Uint64(spare) != version && overwriteStart(path, spare[:8]) == nil:
			sealedfile.RecordRepair(f.Dir, name, "its version was restored from its spare")
		}
	}
}

func overwriteStart(path string, start []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.Write(start)
	return errors.Join(err, file.Close())
}
