package rowsfile

// ExportsFlag defines --exports, the owner's declaration of what a source's files hold.
type ExportsFlag struct {
	Exports string `help:"What each export holds: complete (everything in its period, so stored rows that it lacks are removed), orders (whole orders) or rows (single rows). The table remembers it. Needed only once a file lacks stored rows." enum:"complete,orders,rows," default:"" group:"Later exports:"`
}
