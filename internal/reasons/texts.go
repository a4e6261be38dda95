package reasons

// texts has the present wording of the codes, with %s for each argument. It may change at any time.
// A code that is not here is shown by its frozen sentence; to reword that, add an entry with the
// same number of arguments. A node's reason should not exceed 200 bytes.
var texts = map[Code]string{
	TaskFailed:     "it could not do its part; choir node status on its machine says why",
	Stopped:        "it was stopped",
	Resting:        "it rests",
	DiskFull:       "its disk is full",
	JobTooLarge:    "the job does not fit into its memory%s",
	NoTrainer:      "it has no trainer",
	TrainerFailed:  "its trainer failed; its log and choir node status on its machine say why",
	TablesOnly:     "its trainer reads only the node's tables",
	MaskingRefused: "%s",
	// The reason outlasts the lines, and a coordinator may not keep them, so it promises none.
	TrainerFailedShared: "its trainer failed; its log says why, and choir job show gives " +
		"operators its last lines if a coordinator has them",

	NoData:          "it has no data",
	NoTensors:       "it has no tensors",
	OtherSchema:     "its data are of another schema: %s",
	NoExamples:      "it has no training examples",
	TooFewExamples:  "it has fewer than %s training examples",
	RoundRowsTooLow: "it trains on fewer than %s examples",
	TooFewOwners:    "it has fewer than %s owners or rows, which a job with an encoder needs",
	UnstableSplit:   "one of its imports cannot be used in a private job",
	NoKey:           "its table has no key, which a job with a window needs",
	HashedRows: "rows with only hashes of their texts do not count, " +
		"so import their files again",

	Policy:          "its owner's policy %s",
	OfficerForbids:  "an officer has set a cap or requires masks, which exact answers would undo",
	QueryNotExact:   "the query asks for masks or noise, and this node answers only exactly",
	Retired:         "it has retired from private jobs",
	SpendingUnknown: "its rows were restored, and what they have spent is not known",
	BadPeersFile: "its owner's file of peers cannot be used; choir node status on its machine " +
		"says why",

	TooFewCounted:    "%s; a job counts rows once, so more rows help only a new job",
	EnteredElsewhere: "its rows entered this job on a lost machine; a new job needs a new name",
	RoundOverBudget:  "it has paid for %s rounds, and another would pass the job's epsilon; %s",

	StatisticsOverBudget: "new statistics would pass the job's epsilon; %s",

	FetchesReleaseEncoder: "it fetches the release's encoder",
	EncoderDiskFull:       "its disk has no room for the encoder",
	EncoderTooLarge:       "the encoder does not fit into its memory: %s",
	EncoderUnmappable:     "it cannot map the encoder into memory",
	EncoderUnreadable:     "its program cannot read the encoder",
	EncoderUnwanted: "it fetches no encoder for a model that it does " +
		"not list and has no table for",

	DataDamaged:     "its data are damaged",
	LostLedger:      "it has lost its privacy ledger",
	LostMaskRecord:  "it has lost the record of a masked job",
	LostOrders:      "it has lost recalls or erasures, and does not have them again yet",
	LostHeads:       "it has lost its heads of the audit log",
	LostRoster:      "it has lost its list of trusted coordinators, and needs a new token",
	RosterUnusable:  "it cannot take the roster; see its log",
	RosterUntrusted: "it refuses the roster and needs a new token",
	RosterExpired:   "by its clock the roster's certificates are not valid",

	InstallFailed:      "it cannot install the release; its log says why",
	DownloadFailed:     "it cannot download the release",
	ReleaseUnproven:    "no coordinator proves the release to it",
	ReleaseRecalled:    "release %s of %s was recalled",
	ReleaseUnreadable:  "its program cannot read the release",
	ReleaseTooLarge:    "it does not fit into the node's memory: %s",
	ReleaseLacksSchema: "the release has no schema",
	NoVariant:          "the release has no variant for it",
	TrainerRejects:     "its trainer does not run the release",
	SelfTestFailed:     "it fails the node's self-test",
	OtherLabel:         "it predicts another label than the release in use",

	AwaitsNodes:  "waits for nodes: %s",
	AwaitsGoal:   "waits for nodes, at most %s: %s, the goal is %s",
	AwaitsWindow: "waits for spent days to leave its window: %s",
	AwaitsBudget: "waits for budget: %s, with budget left: %s, reserved by rounds of %s: %s; " +
		"the minimum cohort is %s",

	TooFewUpdates: "%s, the minimum cohort is %s",
	Declined:      "%s declined: %s",
	NodeLeftOut:   "%s: %s",
	StepDiverged:  "%s",

	NotReady: "not ready: %s",
	NoLeader: "not ready: %s",
}
