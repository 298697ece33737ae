package components

// SharesTargets implements component.TargetSharer.
func (a scrapeArgs) SharesTargets() bool { return a.Clustering != nil && a.Clustering.Enabled }

// MappedExport implements component.TargetMapper.
func (targetRules) MappedExport() string { return "output" }
