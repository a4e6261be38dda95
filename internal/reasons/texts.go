package reasons

// texts holds the current wording of the codes, with %s for each argument. It may change at any
// time. A code that is not listed here is shown with its frozen sentence from legacy.go. To reword
// such a code, add an entry here with the same arguments; it may omit the last ones. A node's
// reason should not exceed 200 bytes. Commands belong in Reason.offer, not here.
var texts = map[Code]string{
	TaskFailed:          "the node could not complete its task",
	Stopped:             "the node was stopped",
	Resting:             "the node is currently not available for training",
	DiskFull:            "the node's disk is full",
	JobTooLarge:         "the job does not fit in the node's memory%s",
	NoTrainer:           "the node has no trainer configured",
	TrainerFailed:       "the node's trainer failed; see the node's log",
	OtherCode:           "the node's trainer has other code than the job",
	TablesOnly:          "the node's trainer may read only the node's tables",
	MaskingRefused:      "%s",
	TrainerFailedShared: "the node's trainer failed; see the node's log",

	NoData:          "the node has no data",
	NoTensors:       "the node has no tensor data",
	OtherSchema:     "the node's data has a different schema: %s",
	LabelDiffers:    "the node's table defines the label differently",
	OtherUnits:      "the node's units seem to differ, and it waits for its owner",
	NoExamples:      "the node has no training examples",
	TooFewExamples:  "the node has fewer than %s training examples",
	RoundRowsTooLow: "the node trains on fewer than %s examples per round",
	NoUnusedRows:    "the device has no unused rows for this kind of masked sum",
	TooFewOwners: "the node has fewer than %s customers or rows, the minimum for a job with " +
		"an encoder",
	UnstableSplit: "one of the node's imports cannot be used in a private job",
	NoKey:         "the node's table has no key, which a job with a window requires",
	HashedRows: "some rows are not counted, because only hashes of their texts are stored; " +
		"import their files again",

	Policy: "the node's policy %s",
	OfficerForbids: "an officer has capped epsilon or requires secure aggregation, and exact query " +
		"results would bypass that protection",
	QueryNotExact: "the query requests secure aggregation or noise, but this node supports only " +
		"exact queries",
	Retired: "the node has handed over its privacy ledger and no longer participates in " +
		"private jobs",
	SpendingUnknown: "the node's rows were restored, and the privacy budget that they have spent " +
		"is unknown",
	BadPeersFile: "the node's peers file cannot be used",

	TooFewCounted: "%s; a job counts a node's rows only once, so submit a new job after adding rows",
	EnteredElsewhere: "this job already used the node's rows on another machine, which was lost; " +
		"submit a new job under a new name",
	DeviceOverCap: "the job would raise this device's total above the officer's cap of epsilon %s",
	RoundOverBudget: "the node has spent budget on %s rounds, and another round would exceed the " +
		"job's epsilon; %s",

	StatisticsOverBudget: "new statistics would exceed the job's epsilon; %s",

	FetchesReleaseEncoder: "the node is downloading the release's encoder",
	EncoderDiskFull:       "the node has too little disk space for the encoder",
	EncoderTooLarge:       "the encoder does not fit in the node's memory: %s",
	EncoderUnmappable:     "the node cannot map the encoder into memory",
	EncoderUnreadable:     "the node's version of choir cannot read the encoder",
	EncoderUnwanted: "the node does not download the model's encoder, because the node " +
		"has no table for the model and does not list the model in its configuration",

	DataDamaged:     "the node's data is damaged",
	LostLedger:      "the node has lost its privacy ledger",
	LostMaskRecord:  "the node has lost its record of a masked job",
	LostOrders:      "the node has lost recall or erasure orders and has not received them again yet",
	LostHeads:       "the node has lost its stored audit log heads",
	LostRoster:      "the node has lost its list of trusted coordinators and needs a new token",
	RosterUnusable:  "the node cannot use the roster; see the node's log",
	RosterUntrusted: "the node does not trust the roster and needs a new token",
	RosterExpired:   "the roster's certificates are not valid according to the node's clock",

	InstallFailed:   "the node cannot install the release; see the node's log",
	DownloadFailed:  "the node cannot download the release",
	ReleaseUnproven: "no coordinator has sent the node a valid proof of the release",
	ReleaseRecalled: "release %s of %s was recalled",
	RecallLost: "the recall of release %s was lost when a backup was restored; " +
		"recall it again",
	ReleaseUnreadable:  "the node's version of choir cannot read the release",
	ReleaseTooLarge:    "the release does not fit in the node's memory: %s",
	ReleaseLacksSchema: "the release has no schema",
	NoVariant:          "the release has no variant that the node can use",
	ReleaseOtherCode:   "the node does not have the release's trainer code",
	TrainerRejects:     "the node's trainer cannot run the release",
	SelfTestFailed:     "the release failed the node's self-test",
	OtherLabel:         "the release predicts a different label than the release in use",

	AwaitsNodes: "waits for nodes: %s",
	AwaitsGoal:  "waits up to %s for more nodes: %s; the goal is %s",
	AwaitsWindow: "waits until the days with no privacy budget left have dropped out of the job's " +
		"window: %s",
	AwaitsBudget: "waits for privacy budget: %s; nodes with budget left: %s; nodes with budget " +
		"reserved by rounds of %s: %s; the minimum cohort is %s",

	TooFewUpdates: "%s, but the minimum cohort is %s",
	Declined:      "%s declined: %s",
	NodeLeftOut:   "%s: %s",
	StepDiverged:  "%s",

	NotReady: "not ready: %s",
	NoLeader: "not ready: %s",

	// The texts below are only for display. When one of these reasons is stored or sent to another
	// machine, the fixed text in legacy.go is used instead.
	TrainingDiverged: "the node's training diverged",
	NoTable:          "the node has no table %s",
	NoColumn:         "the node's table %s has no column %s",
	UnsuitableColumn: "the node's column %s %s",

	PolicyCohort: "the node's policy requires a minimum_cohort of %s, but the job has %s",
	QueriesOff:   "the node's owner has not set queries: exact in node.yaml",
	ReportsOff:   "the node's owner has set report: false, which also disables queries",
	RowsProtected: "the node protects its rows with secure aggregation or noise, " +
		"and exact query results would bypass that protection",

	FetchesEncoder: "the node is downloading the encoder",
	EncodesTexts:   "the node is still encoding its texts",
	SawFork:        "the node has seen a fork of the audit log",
	DoesWorse:      "the release is worse than the release in use on the node's validation rows",

	AwaitsApproval: "waits for an officer's approval%s",
	AwaitsPeriod:   "a job update ended the run, and a private job runs only once per period",
	AwaitsEncoder: "waits for nodes to download the encoder and encode their texts: " +
		"%s ready, %s in progress",

	BaselineIsNewer: "release %s of %s was published after this run started, and stays in use",
	BaselineHalted: "release %s of %s comes from job %s, which an officer halted; " +
		"replace the release or have the job approved",
	NeedsStatistics: "the job must train from scratch, but its terms allow no new statistics",
	FixUpdate:       "change the job",
	FixRetrain:      "to train from scratch, change a setting",
	FixMoreRounds:   "add rounds",
	FixWholeSets: "the fixed sets of %s are not whole: start their members, or revoke those that " +
		"are permanently gone",
	FixAwaitNodes: "it waits for %s: nodes stop counting after %s",

	NoGainInRounds: "training stopped after round %s because the last %s rounds did not improve the " +
		"model",
	NoGainOnRows: "training stopped after round %s because the model did not improve over the last " +
		"%s validation rows",

	NotReleased: "the previous release stays in use: %s",
	NoMetric:    "the new model's %s could not be computed from the validation rows",
	NotBetter:   "pooled %s is %s for the release in use and %s for the new model",
	TooFewReviews: "the new model must be clearly better, " +
		"but too few nodes have compared the models row by row",
	TrailsWithinNodes: "it is clearly worse than %s: within nodes, its %s is %s",
	NoCompleteSet:     "the release passed the gate, but has no metrics, because no fixed set was complete",
	LossNotLower:      "%s; on the newest %s validation rows, the new model's loss is %s",
	MetricDegraded: "%s; the new model is clearly worse on this metric, although its loss is not " +
		"clearly worse",
	TooFewBackers: "too few nodes evaluated the new model: only %s of the %s nodes that evaluated " +
		"earlier releases (at least half are required); %s",
	WorseForRows: "the new model is clearly worse for %s of %s nodes, and those nodes hold most of " +
		"the %s evaluated rows; %s",

	ReleaseHeld:       "release %s is held, because %s; %s",
	WorseThanServed:   "it is clearly worse than release %s: its %s is %s against %s on the same %s",
	WorseThanBaseline: "it is clearly worse than %s: its %s is %s against %s",
	WorseOnRecentRows: "it is clearly worse than release %s on the newest %s; that release was trained " +
		"on recent rows only, because older ones differ",
	NotCompared: "it cannot be compared with release %s: %s",
	FixRelease:  "to serve release %s of %s anyway",

	AtBaseline:    "the model is not clearly better than %s on %s",
	BelowBaseline: "the model is clearly worse than %s on %s",
	TooFewEvaluated: "the model was evaluated on too few rows to compare it with a baseline: %s, " +
		"but at least %s are needed",
	BaselineUnknown: "the baseline is unknown, because the release was not evaluated on a table's " +
		"rows, or a node or coordinator ran an older version of choir",
	TooFewPeriods: "a comparison with the baseline needs validation rows from at least %s days",
	NeedsPublicRows: "the baseline is unknown, because a private job is evaluated only on public " +
		"rows; set validation to a file of public rows",

	RunFailed:     "the run failed: %s",
	RunsFailed:    "%s consecutive runs failed; the last one: %s",
	RoundsVoid:    "%s consecutive rounds were void; the last one was round %s: %s",
	NoRoundClosed: "no training round completed; the last one, round %s, is void: %s",
	QueryCohort:   "%s, but the query needs %s",
}
