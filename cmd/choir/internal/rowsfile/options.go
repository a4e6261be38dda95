package rowsfile

import "choir.example/internal/data/dialects"

// Options returns the flags as the key read of jobs and experiments has them.
func (f *Flags) Options(format string) (dialects.Options, error) {
	_, _, err := f.ReadOptions(format)
	read := f.options(format)
	if f.DecimalComma {
		read.Numbers = dialects.NumbersComma
	}
	return read, err
}

// FlagsFor returns the flags that read a file as the options say, apart from its format.
func FlagsFor(read dialects.Options) Flags {
	return Flags{Separator: read.Separator, Numbers: read.Numbers, Dates: read.Dates, Zone: read.Zone,
		Missing: read.Missing, Positive: read.Positive, Encoding: read.Encoding, Sheet: read.Sheet,
		SkipBad: read.SkipBad, AsIs: read.AsIs}
}
