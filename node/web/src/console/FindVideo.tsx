import { useSignal } from '@preact/signals';
import { go } from '../address';
import { texts } from './texts';
import '../style/tasks.css';

/** Asks for the id of a video, and leads to its tasks. */
export const FindVideo = () => {
  const said = texts.value.videos;
  const id = useSignal('');
  return (
    <section aria-labelledby="videos">
      <h2 id="videos">{said.title}</h2>
      <form
        class="find-video"
        onSubmit={(event) => {
          event.preventDefault();
          if (id.value.trim()) go(`/console/videos/${encodeURIComponent(id.value.trim())}`);
        }}
      >
        <label class="field">
          {said.id}
          <input
            name="video"
            value={id}
            spellcheck={false}
            autocomplete="off"
            onInput={({ currentTarget }) => {
              id.value = currentTarget.value;
            }}
          />
        </label>
        <button class="button">{said.show}</button>
      </form>
    </section>
  );
};
