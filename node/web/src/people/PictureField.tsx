// The avatar and the banner in the form of the user's own profile.
import { useSignal } from '@preact/signals';
import { Bird } from '../parts/Bird';
import { Face } from '../parts/Face';
import { addressOf } from '../pictures/address';
import { ChooseButton } from '../pictures/ChooseButton';
import { firstFrame, isCalm } from '../pictures/motion';
import { Progress } from '../pictures/Progress';
import { Upload } from '../pictures/upload';
import { me } from '../state';
import { texts } from './texts';

/** A picture of the profile, and the upload that replaces it when the form is saved. */
export function useProfilePicture(initial: string | null | undefined, onChange: () => void) {
  const state = useSignal({ saved: initial ?? null, upload: null as Upload | null, isChanged: false });
  const { saved, upload, isChanged } = state.value;
  const file = upload?.ready?.file ?? saved;
  return {
    file,
    upload,
    isChanged,
    isPending: upload !== null && !upload.ready,
    choose: (next: Upload | null) => {
      upload?.remove();
      state.value = { saved: null, upload: next, isChanged: true };
      onChange();
    },
    onSaved: () => {
      upload?.close();
      state.value = { saved: file, upload: null, isChanged: false };
    },
  };
}

type Props = { kind: 'avatar' | 'banner'; picture: ReturnType<typeof useProfilePicture> };

export const PictureField = ({ kind, picture: { file, upload, choose } }: Props) => {
  const said = texts.value;
  const account = me.value!;
  const face = file ? <Face {...account} /> : <Bird handle={account.handle} />;
  const [look, saved] =
    kind === 'avatar' ? ['bird', face] : ['profile-banner', file && <Banner user={account.user} file={file} />];
  return (
    <fieldset class={`picture-field ${kind}-field`}>
      <legend>{said[kind]}</legend>
      {upload ? <img class={look} src={upload.preview} alt="" /> : saved}
      <div>
        <div class="row">
          <ChooseButton
            wanted="pictures"
            name={said.choosePicture}
            look="button"
            onChoose={([it]) => it && choose(Upload.of(it, 'pictures'))}
          >
            {said.choosePicture}
          </ChooseButton>
          {(upload || file) && (
            <button type="button" class="button" onClick={() => choose(null)}>
              {said.removeAvatar}
            </button>
          )}
        </div>
        {upload && <Progress upload={upload} />}
        <small>{said[`${kind}Hint`]}</small>
      </div>
    </fieldset>
  );
};

/** It is a background, so that a deleted file leaves a plain area. */
export const Banner = ({ user, file }: { user: string; file: string }) => {
  const address = addressOf(user, file, 'large');
  const shown = isCalm.value ? firstFrame(address).value : address;
  return <div class="profile-banner" style={shown ? { backgroundImage: `url("${shown}")` } : {}} />;
};
