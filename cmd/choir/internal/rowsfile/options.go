package rowsfile

import (
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/model/data"
)

// Options returns the flags as the key read of jobs and experiments has them.
func (f *Flags) Options(format string) (data.Options, error) {
	_, _, err := f.How(format)
	read := f.options(format)
	if f.DecimalComma {
		read.Numbers = data.NumbersComma
	}
	return read, err
}

// FlagsFor returns the flags that read a file as the options say, apart from its format.
func FlagsFor(read data.Options) Flags {
	return Flags{Separator: read.Separator, Numbers: read.Numbers, Dates: read.Dates, Zone: read.Zone,
		Missing: read.Missing, Positive: read.Positive, Encoding: read.Encoding, Sheet: read.Sheet,
		SkipBad: read.SkipBad, AsIs: read.AsIs}
}

// FlagsOf is the reverse of Options. Each flag has a blank before it.
func FlagsOf(read data.Options) (flags string) {
	for _, f := range [][2]string{{"format", read.Format}, {"separator", read.Separator},
		{"numbers", read.Numbers}, {"dates", read.Dates}, {"zone", read.Zone},
		{"missing", read.Missing}, {"positive", read.Positive}, {"encoding", read.Encoding},
		{"sheet", read.Sheet}} {
		if f[1] != "" {
			flags += fmt.Sprintf(" --%s=%s", f[0], cli.ShellWord(f[1]))
		}
	}
	if read.AsIs {
		flags += " --as-is"
	}
	if read.SkipBad > 0 {
		flags += fmt.Sprintf(" --skip-bad=%d", read.SkipBad)
	}
	return flags
}
