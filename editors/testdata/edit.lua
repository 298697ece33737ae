-- Turns before.alloy into after.alloy with the keys that a user presses. The steps run in a
-- coroutine, so that Neovim handles keys and responses while a step waits.

local timeout_ms = 30000

-- The mode would fill the output of a failed run.
vim.o.showmode = false

local function get_text(buffer)
  return table.concat(vim.api.nvim_buf_get_lines(buffer or 0, 0, -1, true), "\n")
end

local function contains(text, part)
  return text:find(part, 1, true) ~= nil
end

-- wait_for returns the first result of probe that is neither nil nor false.
local function wait_for(subject, probe)
  local steps = coroutine.running()
  local deadline = vim.uv.now() + timeout_ms

  while vim.uv.now() < deadline do
    vim.defer_fn(function() coroutine.resume(steps) end, 20)
    coroutine.yield()

    local result = probe()
    if result then
      return result
    end
  end
  error("timed out waiting for " .. subject, 2)
end

local function wait_for_text(part)
  wait_for(part, function() return contains(get_text(), part) end)
end

-- press returns when Neovim has handled the keys.
local function press(keys)
  vim.g.pressed = false
  vim.api.nvim_feedkeys(vim.keycode(keys .. "<Cmd>let g:pressed = v:true<CR>"), "t", false)
  wait_for(keys, function() return vim.g.pressed end)
end

local function accept_completion(label)
  local position = wait_for("the completion " .. label, function()
    for i, item in ipairs(vim.fn.complete_info({ "items" }).items) do
      if item.abbr == label then
        return i
      end
    end
  end)

  press(string.rep("<C-n>", position) .. "<C-y>")
end

-- The characters in the comment have different lengths in bytes, UTF-16 units and code points.
local function fix_misspelt_name()
  press('Go<CR>/* Zürich 🏔 */ prometheus.relabl "clean" {<CR>')
  press("forward_to=[prometheus.remote_write.main.receiver]<CR>}<Esc>")

  local diagnostic = wait_for("the diagnostic", function()
    return vim.iter(vim.diagnostic.get(0)):find(function(d) return contains(d.message, "relabl") end)
  end)
  local marked = vim.api.nvim_buf_get_text(0, diagnostic.lnum, diagnostic.col, diagnostic.end_lnum, diagnostic.end_col, {})
  assert(marked[1] == 'prometheus.relabl "clean"', "the diagnostic marks " .. vim.inspect(marked))

  -- The menu of code actions would block the script.
  vim.ui.select = function(actions, _, choose) choose(actions[1], 1) end
  press("gg]dgra")
  wait_for_text('🏔 */ prometheus.relabel "clean" {')
end

local function complete_component()
  press("Go<CR>prometheus.")
  accept_completion("prometheus.scrape")
  wait_for("the snippet", vim.snippet.active)

  press("web")
  press("<Tab>")
  press('[{__address__="127.0.0.1:8080"}]')
  press("<Tab>")
  press("<C-x><C-o>")
  accept_completion("prometheus.relabel.clean.receiver")
  press("<Esc>")
  wait_for_text("[prometheus.relabel.clean.receiver]")
end

local function hover_over_argument()
  press("gg/targets<CR>K")

  local window = wait_for("the hover", function() return vim.b.lsp_floating_preview end)
  local help = get_text(vim.api.nvim_win_get_buf(window))
  assert(contains(help, "list of targets, required"), "the hover shows " .. help)
end

local function go_to_definition()
  press("gg/main.receiver<CR><C-]>")
  wait_for("the definition", function() return vim.fn.line(".") == 1 end)
end

local function rename_writer()
  press('gg/main"<CR>')
  vim.lsp.buf.rename("central")

  wait_for_text("[prometheus.remote_write.central.receiver]")
  wait_for("the warning", function() return contains(vim.fn.execute("messages"), "its queue stays on disk") end)
end

local function edit()
  wait_for("the server", function() return vim.lsp.get_clients({ name = "divvy", bufnr = 0 })[1] end)

  fix_misspelt_name()
  complete_component()
  hover_over_argument()
  go_to_definition()
  rename_writer()

  vim.lsp.buf.format({ timeout_ms = timeout_ms })
  wait_for("the end of all diagnostics", function() return #vim.diagnostic.get(0) == 0 end)
  vim.cmd.write()
end

coroutine.wrap(function()
  local ok, failure = pcall(edit)
  if not ok then
    io.stderr:write("\n", failure, "\n", get_text(), "\n", vim.inspect(vim.diagnostic.get(0)), "\n")
  end
  vim.cmd.cquit({ count = ok and 0 or 1 })
end)()
