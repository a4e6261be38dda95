package oversight

// DeviceTotalsNote qualifies every total that is computed for a device from the audit log.
const DeviceTotalsNote = "Logged totals are per name. A device that leaves and enrols again gets " +
	"a new name, so its own total can be higher. From version 6 on, devices enforce any cap on " +
	"their own total."
