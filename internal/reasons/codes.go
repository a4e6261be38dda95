package reasons

// Reasons why a node declines a task. Coordinators see these reasons, so they must reveal nothing
// about rows that are protected by secure aggregation or differential privacy. The only exception
// is that a reason may say that the node has fewer rows than the job requires.
const (
	TaskFailed          Code = "TASK_FAILED"
	Stopped             Code = "STOPPED"
	Resting             Code = "RESTING"
	DiskFull            Code = "DISK_FULL"
	JobTooLarge         Code = "JOB_TOO_LARGE"
	TrainingDiverged    Code = "TRAINING_DIVERGED"
	NoTrainer           Code = "NO_TRAINER"
	OtherCode           Code = "OTHER_CODE"
	TrainerFailed       Code = "TRAINER_FAILED"
	TrainerFailedShared Code = "TRAINER_FAILED_SHARED"
	TablesOnly          Code = "TABLES_ONLY"
	MaskingRefused      Code = "MASKING_REFUSED"
)

// Reasons why the node's data is unsuitable for a job.
const (
	NoData           Code = "NO_DATA"
	NoTable          Code = "NO_TABLE"
	NoTensors        Code = "NO_TENSORS"
	OtherSchema      Code = "OTHER_SCHEMA"
	LabelDiffers     Code = "LABEL_DIFFERS"
	OtherUnits       Code = "OTHER_UNITS"
	NoExamples       Code = "NO_EXAMPLES"
	TooFewExamples   Code = "TOO_FEW_EXAMPLES"
	RoundRowsTooLow  Code = "ROUND_ROWS_TOO_LOW"
	TooFewOwners     Code = "TOO_FEW_OWNERS"
	NoUnusedRows     Code = "NO_UNUSED_ROWS"
	HashedRows       Code = "HASHED_ROWS"
	UnstableSplit    Code = "UNSTABLE_SPLIT"
	NoKey            Code = "NO_KEY"
	NoColumn         Code = "NO_COLUMN"
	UnsuitableColumn Code = "UNSUITABLE_COLUMN"
)

// Reasons why the node owner's settings or the privacy budget do not allow a job.
const (
	Policy               Code = "POLICY"
	PolicyCohort         Code = "POLICY_COHORT"
	BadPeersFile         Code = "BAD_PEERS_FILE"
	QueriesOff           Code = "QUERIES_OFF"
	ReportsOff           Code = "REPORTS_OFF"
	RowsProtected        Code = "ROWS_PROTECTED"
	OfficerForbids       Code = "OFFICER_FORBIDS"
	QueryNotExact        Code = "QUERY_NOT_EXACT"
	DeviceOverCap        Code = "DEVICE_OVER_CAP"
	RoundOverBudget      Code = "ROUND_OVER_BUDGET"
	StatisticsOverBudget Code = "STATISTICS_OVER_BUDGET"
	TooFewCounted        Code = "TOO_FEW_COUNTED"
	EnteredElsewhere     Code = "ENTERED_ELSEWHERE"
	Retired              Code = "RETIRED"
	SpendingUnknown      Code = "SPENDING_UNKNOWN"
)

// Reasons why the node is not ready to use a pretrained encoder, or cannot use it.
const (
	FetchesEncoder        Code = "FETCHES_ENCODER"
	EncodesTexts          Code = "ENCODES_TEXTS"
	FetchesReleaseEncoder Code = "FETCHES_RELEASE_ENCODER"
	EncoderUnwanted       Code = "ENCODER_UNWANTED"
	EncoderDiskFull       Code = "ENCODER_DISK_FULL"
	EncoderTooLarge       Code = "ENCODER_TOO_LARGE"
	EncoderUnmappable     Code = "ENCODER_UNMAPPABLE"
	EncoderUnreadable     Code = "ENCODER_UNREADABLE"
)

// Reasons that mean the node has lost files or does not trust the coordinators.
const (
	DataDamaged     Code = "DATA_DAMAGED"
	LostLedger      Code = "LOST_LEDGER"
	LostMaskRecord  Code = "LOST_MASK_RECORD"
	LostOrders      Code = "LOST_ORDERS"
	LostHeads       Code = "LOST_HEADS"
	LostRoster      Code = "LOST_ROSTER"
	RosterUnusable  Code = "ROSTER_UNUSABLE"
	RosterUntrusted Code = "ROSTER_UNTRUSTED"
	RosterExpired   Code = "ROSTER_EXPIRED"
	SawFork         Code = "SAW_FORK"
)

// Reasons why a node does not install a release.
const (
	InstallFailed      Code = "INSTALL_FAILED"
	DownloadFailed     Code = "DOWNLOAD_FAILED"
	ReleaseUnproven    Code = "RELEASE_UNPROVEN"
	ReleaseRecalled    Code = "RELEASE_RECALLED"
	RecallLost         Code = "RECALL_LOST"
	ReleaseUnreadable  Code = "RELEASE_UNREADABLE"
	ReleaseTooLarge    Code = "RELEASE_TOO_LARGE"
	ReleaseLacksSchema Code = "RELEASE_LACKS_SCHEMA"
	NoVariant          Code = "NO_VARIANT"
	ReleaseOtherCode   Code = "RELEASE_OTHER_CODE"
	TrainerRejects     Code = "TRAINER_REJECTS"
	SelfTestFailed     Code = "SELF_TEST_FAILED"
	OtherLabel         Code = "OTHER_LABEL"
	DoesWorse          Code = "DOES_WORSE"
)

// Reasons why a job is waiting.
const (
	AwaitsNodes    Code = "AWAITS_NODES"
	AwaitsGoal     Code = "AWAITS_GOAL"
	AwaitsBudget   Code = "AWAITS_BUDGET"
	AwaitsWindow   Code = "AWAITS_WINDOW"
	AwaitsEncoder  Code = "AWAITS_ENCODER"
	AwaitsApproval Code = "AWAITS_APPROVAL"
	AwaitsPeriod   Code = "AWAITS_PERIOD"
)

// Reasons why a recurring job does not start a run. OnHold takes one of the other codes in this
// group as its argument.
const (
	OnHold                    Code = "ON_HOLD"
	BaselineRecalled          Code = "BASELINE_RECALLED"
	BaselineDeleted           Code = "BASELINE_DELETED"
	BaselineNotPrivate        Code = "BASELINE_NOT_PRIVATE"
	BaselineOtherSchema       Code = "BASELINE_OTHER_SCHEMA"
	BaselineOtherArchitecture Code = "BASELINE_OTHER_ARCHITECTURE"
	BaselineIsCanary          Code = "BASELINE_IS_CANARY"
	BaselineHalted            Code = "BASELINE_HALTED"
	BaselineIsNewer           Code = "BASELINE_IS_NEWER"
	NeedsStatistics           Code = "NEEDS_STATISTICS"
)

// Suggested fixes for a job that is on hold.
const (
	FixRollBackOr Code = "FIX_ROLL_BACK_OR"
	FixSubmit     Code = "FIX_SUBMIT"
	FixUpdate     Code = "FIX_UPDATE"
	FixRetrain    Code = "FIX_RETRAIN"
)

// Suggested fixes for a job that made no release.
const (
	FixMoreRounds Code = "FIX_MORE_ROUNDS"
	FixWholeSets  Code = "FIX_WHOLE_SETS"
	FixAwaitNodes Code = "FIX_AWAIT_NODES"
)

// Reasons why training stops early.
const (
	NoGainInRounds Code = "NO_GAIN_IN_ROUNDS"
	NoGainOnRows   Code = "NO_GAIN_ON_ROWS"
)

// Reasons why a run publishes no release. NotReleased takes one of the other codes in this group as
// its argument.
const (
	NotReleased    Code = "NOT_RELEASED"
	NoMetric       Code = "NO_METRIC"
	NotBetter      Code = "NOT_BETTER"
	TooFewReviews  Code = "TOO_FEW_REVIEWS"
	TooFewBackers  Code = "TOO_FEW_BACKERS"
	WorseForNodes  Code = "WORSE_FOR_NODES"
	WorseForRows   Code = "WORSE_FOR_ROWS"
	LossNotLower   Code = "LOSS_NOT_LOWER"
	MetricDegraded Code = "METRIC_DEGRADED"

	// A masked network knows only the differences between its models.
	DiffersFromServed Code = "DIFFERS_FROM_SERVED"
	GainTooSmall      Code = "GAIN_TOO_SMALL"
	TrailsWithinNodes Code = "TRAILS_WITHIN_NODES"
	NoCompleteSet     Code = "NO_COMPLETE_SET"
)

// Reasons why the release gate holds a model. ReleaseHeld takes one of the others as an argument.
const (
	ReleaseHeld       Code = "RELEASE_HELD"
	WorseThanServed   Code = "WORSE_THAN_SERVED"
	WorseThanBaseline Code = "WORSE_THAN_BASELINE"
	WorseOnRecentRows Code = "WORSE_ON_RECENT_ROWS"
	NotCompared       Code = "NOT_COMPARED"
	FixRelease        Code = "FIX_RELEASE"
)

// Reasons why a release is not known to be better than its baseline.
const (
	AtBaseline      Code = "AT_BASELINE"
	BelowBaseline   Code = "BELOW_BASELINE"
	TooFewEvaluated Code = "TOO_FEW_EVALUATED"
	BaselineUnknown Code = "BASELINE_UNKNOWN"
	TooFewPeriods   Code = "TOO_FEW_PERIODS"
	NeedsPublicRows Code = "NEEDS_PUBLIC_ROWS"
)

// Reasons why a round, a run or a job failed.
const (
	RunFailed      Code = "RUN_FAILED"
	RunsFailed     Code = "RUNS_FAILED"
	RoundAbandoned Code = "ROUND_ABANDONED"
	RoundVoid      Code = "ROUND_VOID"
	RoundsVoid     Code = "ROUNDS_VOID"
	NoRoundClosed  Code = "NO_ROUND_CLOSED"
	TooFewUpdates  Code = "TOO_FEW_UPDATES"
	QueryCohort    Code = "QUERY_COHORT"
	Declined       Code = "DECLINED"
	NodeLeftOut    Code = "NODE_LEFT_OUT"
	StepDiverged   Code = "STEP_DIVERGED"
)

// Codes of general errors that coordinators and nodes return.
const (
	NotReady        Code = "NOT_READY"
	NoLeader        Code = "NO_LEADER"
	WrongRole       Code = "WRONG_ROLE"
	UnknownPath     Code = "UNKNOWN_PATH"
	AwaitsEnrolment Code = "AWAITS_ENROLMENT"
)

// UnknownField means that a node does not recognise a field of a schema. Its text comes from the
// schema parser.
const UnknownField Code = "UNKNOWN_FIELD"

// Warning identifies a validation warning. A table stores it together with the warning's text.
type Warning struct {
	// Code is the kind of warning. It is set only for the kinds that the program has to recognise
	// later.
	Code   Code   `json:"code,omitempty"`
	Column string `json:"column,omitempty"` // empty if the warning is about whole rows
}

// Codes of validation warnings.
const (
	NumbersLarger  Code = "NUMBERS_LARGER"
	NumbersSmaller Code = "NUMBERS_SMALLER"
)
