package backupfile

import (
	"crypto/sha256"
	"strings"
	"testing"
)

func TestBackupIsReadBack(t *testing.T) {
	sum := sha256.Sum256([]byte("backup"))
	for _, file := range []string{"backup", "backu", "bockup"} {
		if err := verifyDigest(strings.NewReader(file), sum[:]); (err == nil) != (file == "backup") {
			t.Errorf("%s: %v", file, err)
		}
	}
}
