package audit

import (
	"archive/tar"
	"compress/gzip"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/privacy/seal"
)

const aYear = 365 * 24 * time.Hour

// Signers' certificates are validated as of the log's last date, regardless of when the bundle is
// exported or read.
func TestSignersAreCheckedAtTheLastDate(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	f.genesis.Coordinators[1].Chain = f.certify(seal.RoleCoordinator, "b", f.keys["b"], time.Hour)
	const late = time.Hour + time.Second // just after b's certificate expires
	for name, c := range map[string]struct {
		dates          []time.Duration // relative to the federation's creation
		signer         string          // signs in addition to a
		check, details string          // name and details of the check that fails
	}{
		"a quiet log":           {nil, "b", "", ""},
		"the last second":       {[]time.Duration{time.Hour}, "b", "", ""},
		"a second later":        {[]time.Duration{late}, "b", "signatures", "b: at the log's last date"},
		"only signers count":    {[]time.Duration{late}, "c", "", ""},
		"all have expired":      {[]time.Duration{2 * month}, "c", "signatures", "a: at the log's last"},
		"dated back afterwards": {[]time.Duration{late, 0}, "b", "signatures", "expired"},
		"a corrected clock":     {[]time.Duration{month, 0}, "c", "", ""},
		"years back": {[]time.Duration{-2 * aYear}, "c", "date",
			"moves the date back from 2026-03-01"},
	} {
		story := f.story()
		for _, d := range c.dates {
			story = append(story, &Dated{noon.Add(d).UnixMilli()})
		}
		file := f.bundle(story, "a", c.signer).Encode()
		for _, now := range []time.Time{noon.Add(-aYear), noon.Add(30 * aYear)} {
			r := Verify(file, f.root.Fingerprint(), now)
			names, details := failed(r)
			if strings.Join(names, " ") != c.check || !strings.Contains(details, c.details) {
				t.Errorf("%s, read in %d: failed are %v: %s", name, now.Year(), names, details)
			}
			if want := noon.Add(slices.Max(append(c.dates, 0))); !r.AsOf.Equal(want) {
				t.Errorf("%s: as of %v, want %v", name, r.AsOf, want)
			}
			said := r.Checks[len(r.Checks)-1].Detail
			if r.OK && (!strings.Contains(said, "signers' claim") ||
				strings.Contains(said, "future") != now.Before(noon)) {
				t.Errorf("%s, read in %d: %s", name, now.Year(), said)
			}
		}
	}
}

// A coordinator that joins while the log is idle has a certificate that is newer than the log's
// last Dated record.
func TestNewCertificatesDateTheLog(t *testing.T) {
	f := found(t, 1, "a")
	later := noon.Add(3 * month)
	story := f.story()
	r := f.verify(f.bundle(append(story, f.restores(1, story, "z", later)), "z"))
	_, details := failed(r)
	if !r.OK || !r.AsOf.Equal(later) {
		t.Errorf("as of %v: %s", r.AsOf, details)
	}
}

func TestReleasedBundlesOutlastTheirCertificates(t *testing.T) {
	for _, release := range []string{"9dce6c9", "eccf927"} {
		file := fromArchive(t, "../../compat/"+release+".tar.gz", "./run.bundle")
		b, err := DecodeBundle(file)
		if err != nil {
			t.Fatal(err)
		}
		genesis := mustDecode(b.Records[0]).(*Genesis)
		for _, years := range []time.Duration{10, 25} { // the root certificate is valid for 20 years
			r := Verify(file, seal.Fingerprint(b.Root), time.UnixMilli(genesis.TimeMS).Add(years*aYear))
			_, details := failed(r)
			if !r.OK || r.AsOf.UnixMilli() < genesis.TimeMS {
				t.Errorf("%s after %d years, as of %v: %s", release, years, r.AsOf, details)
			}
		}
	}
}

func fromArchive(t *testing.T, path, name string) []byte {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	plain, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	for archive := tar.NewReader(plain); ; {
		h, err := archive.Next()
		if err != nil {
			t.Fatalf("%s in %s: %v", name, path, err)
		}
		if h.Name == name {
			body, err := io.ReadAll(archive)
			if err != nil {
				t.Fatal(err)
			}
			return body
		}
	}
}
