package pipeline

import "github.com/divvy-collector/divvy/pipeline/graph"

// Validate checks a configuration without building or running anything, and
// without the network. Of cfg it uses Kinds, Blocks, Level and Path. The error
// is a *Problems.
//
// What depends on exports is checked as far as their types go. What depends on
// variables of the environment, files and modules that are not here may be right
// where the configuration runs: see Check.
func Validate(cfg Config, sources map[string][]byte) error {
	_, err := Check(cfg, sources)
	return err
}

// Check is Validate that also returns what cannot be checked here, as warnings.
// They are nil if everything can.
func Check(cfg Config, sources map[string][]byte) (warnings *Problems, err error) {
	return checkSources(cfg, sources, nil)
}

func checkSources(cfg Config, sources map[string][]byte, export func(Evaluated) any) (warnings *Problems, err error) {
	cfg.Env.Registry, cfg.Env.Log = nil, nil
	s := New(cfg).newStage(sources)
	s.dryRun, s.export = true, export
	if s.stageRoot(); len(s.ds) > 0 {
		return nil, &Problems{Diagnostics: graph.Summary(s.ds), Sources: s.allSources}
	}
	s.warnOfMissingImports()
	if len(s.warnings) == 0 {
		return nil, nil
	}
	return &Problems{Diagnostics: graph.Sort(s.warnings), Sources: s.allSources}, nil
}

// warnOfMissingImports warns of imports whose text is not here, unless another warning
// is about them.
func (s *stage) warnOfMissingImports() {
	known := graph.Places{}
	known.Add(s.warnings)
	for _, n := range s.tree.nodes {
		if n.Role == graph.Import && len(n.children) == 0 && !known.In(n.Block) {
			d := graph.At(n.Block, "cannot check what %s declares: divvy fetches it when it runs", n.ID())[0]
			n.Blame(&d)
			s.addWarning(d)
		}
	}
}
