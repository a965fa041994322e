// Asks the node each second, and draws its answer.

async function ask(path) {
  const response = await fetch(path, {cache: 'no-store'});
  if (!response.ok) throw new Error(`${path}: ${response.status}`);
  return response.json();
}
async function refresh() {
  try {
    const status = await ask('status.json');
    state.last = status;
    if (status.server.run_id !== state.runId)
      Object.assign(
          state, {runId: status.server.run_id, events: [], since: 0, samples: [], picked: 0});
    if (status.events.last > state.since) {
      const answer = await ask(`events?since=${state.since}`);
      if (answer.run_id === state.runId && answer.events.length) {
        state.events = [...state.events, ...answer.events].slice(-KEPT_EVENTS);
        state.since = answer.events.at(-1).number;
      }
    }
    (!status.service ? drawNode : status.service.group ? drawGroup : drawService)(status);
    drawEvents();
    byId('fresh').textContent =
        `as of ${new Date(status.server.time_ms).toLocaleTimeString('en-GB')}`;
    document.body.dataset.ready = 'yes';
  } catch (error) {
    byId('state').className = 'pill bad';
    byId('state').textContent = 'no answer';
    byId('fresh').textContent = String(error.message || error);
  }
  setTimeout(refresh, 1000);
}
refresh();
