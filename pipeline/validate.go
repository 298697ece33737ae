package pipeline

import "github.com/divvy-collector/divvy/pipeline/graph"

// Validate checks a configuration without building components or using the network. It uses
// cfg.Kinds, Blocks, Level and Path. The error is a *Problems.
//
// Expressions that depend on exports are only type-checked. Missing environment variables, files
// and modules are not errors, because they may exist at run time: see Check.
func Validate(cfg Config, sources map[string][]byte) error {
	_, err := Check(cfg, sources)
	return err
}

// Check is like Validate, and also returns warnings, for example for parts that cannot be checked
// on this machine. warnings is nil if there are none.
func Check(cfg Config, sources map[string][]byte) (warnings *Problems, err error) {
	return checkSources(cfg, sources, nil)
}

func checkSources(cfg Config, sources map[string][]byte, export func(Evaluated) any) (warnings *Problems, err error) {
	cfg.Env.Registry = nil
	cfg.Env.Log = nil
	s := New(cfg).newStage(sources)
	s.dryRun = true
	s.export = export
	s.overlay = cfg.Overlay

	s.stageRoot()
	if len(s.ds) > 0 {
		return nil, &Problems{Diagnostics: graph.Summary(s.ds), Sources: s.allSources}
	}

	s.warnOfMissingImports()
	if cfg.Lint != nil {
		for _, body := range s.bodies {
			s.warnings.Merge(cfg.Lint(body))
		}
	}
	if len(s.warnings) == 0 {
		return nil, nil
	}
	return &Problems{Diagnostics: graph.Sort(s.warnings), Sources: s.allSources}, nil
}

// warnOfMissingImports warns of imports whose content is unavailable, unless they already have a
// warning.
func (s *stage) warnOfMissingImports() {
	known := graph.Places{}
	known.Add(s.warnings)

	for _, n := range s.tree.nodes {
		if n.Role == graph.Import && len(n.children) == 0 && !known.In(n.Block) {
			d := graph.At(n.Block, "cannot check the declarations of %s: divvy fetches it when it runs", n.ID())[0]
			n.Blame(&d)
			s.addWarning(d)
		}
	}
}
