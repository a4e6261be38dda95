package jobfile

// UnmaskFlag is the flag of every command that can make nodes send unmasked reports.
type UnmaskFlag struct {
	Unmask bool `help:"Confirm that unmasked reports may expose the nodes of earlier masked jobs on the same table. This cannot be undone."`
}
