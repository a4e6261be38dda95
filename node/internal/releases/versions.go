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

// A saved release contains the digest of its model (the blob id), which detects damage to
// everything except the version number. If a bit in the version flipped, the node would report the
// wrong version and could reject later releases as older. A spare copy of the version is therefore
// kept in a separate file. That file contains the 8-byte version, the first 8 bytes of the blob id,
// and a CRC-32 of both.

func (f *Follower) spareVersionPath(path string) string {
	return filepath.Join(f.Dir, sealedfile.SpareDir, filepath.Base(path)+".version")
}

func spareVersion(version uint64, id [32]byte) []byte {
	b := append(binary.BigEndian.AppendUint64(nil, version), id[:8]...)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// saveSpareVersion writes the spare copy of a saved release's version. Errors are ignored, which
// leaves the release without a spare copy.
func (f *Follower) saveSpareVersion(path string) {
	spare := f.spareVersionPath(path)
	if osfile.MkdirAll(filepath.Dir(spare)) == nil {
		_ = os.WriteFile(spare, spareVersion(releaseHeader(path)), 0o600)
	}
}

// RepairVersions restores damaged version numbers in saved releases from their spare copies. Call
// it before the releases are read.
func (f *Follower) RepairVersions() {
	// Glob fails only for a malformed pattern
	names, _ := fs.Glob(os.DirFS(f.Dir), releasePrefix+"*"+releaseSuffix)
	for _, name := range names {
		path := filepath.Join(f.Dir, name)
		version, id := releaseHeader(path)
		spare, _ := os.ReadFile(f.spareVersionPath(path))
		switch {
		case len(spare) < 8 || string(spare) != string(spareVersion(binary.BigEndian.Uint64(spare), id)):
			// The spare copy is missing, is damaged or belongs to another release, so write it
			// again.
			f.saveSpareVersion(path)
		case binary.BigEndian.Uint64(spare) != version && overwriteStart(path, spare[:8]) == nil:
			sealedfile.RecordRepair(f.Dir, name, "the version number was restored from its spare copy")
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
