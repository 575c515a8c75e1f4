//! Plans the changes of a set's silences. A change never rewrites what a silence has covered: see
//! [`Silence::edit`].

use std::collections::BTreeMap;

use client::folder::SilenceFile;
use dataplane::definition::{TaskError, TaskResult};
use member::registers::RegisterWrite;
use member::{CommandError, Member};
use model::Time;
use notify::{EditedSilence, SetSilence, Silence, SilenceEdit};
use rpc::RegisterKey;

use super::Plan;

impl Plan<'_> {
    /// The silences of a set that haven't ended, by name. A name has several if two members have
    /// applied its file at the same time.
    pub(crate) async fn silences_of(
        &self,
        set: &str,
        now: Time,
    ) -> Result<BTreeMap<String, Vec<Silence>>, CommandError> {
        let set = set.to_owned();
        let look = move |member: &Member| {
            let mut by_name = BTreeMap::<String, Vec<Silence>>::new();
            for silence in member.silences().filter(|silence| now < silence.end) {
                if let Some(origin) = silence.in_set().filter(|origin| origin.set == set) {
                    by_name.entry(origin.name.to_owned()).or_default().push(silence.clone());
                }
            }
            by_name
        };
        self.look(look).await
    }

    /// Makes the silence of a set match its file, which hasn't ended. Returns the silence as it will
    /// be, or `None` if `old` matches already.
    pub(crate) fn define_silence(
        &mut self,
        set: &str,
        file: &SilenceFile,
        old: Option<&Silence>,
        now: Time,
    ) -> TaskResult<Option<Silence>> {
        let wanted = &file.silence;
        let author = self.right.author.clone();
        let random = uuid::Uuid::new_v4().to_string();
        let begin = wanted.begin.max(now);
        let Some(old) = old else {
            self.older.check("silence files")?;
            let id = SetSilence { set, name: &file.name }.id(&random);
            let new = Silence { id, begin, author, ..wanted.clone() };
            self.silences.push(new.clone());
            return Ok(Some(new));
        };

        // All beginnings in the past mean the same.
        let begin = if old.begin.max(now) == begin { old.begin } else { begin };
        let kept = Silence { id: old.id.clone(), author: old.author.clone(), ..wanted.clone() };
        if (Silence { begin, ..kept }) == *old {
            return Ok(None);
        }
        let edit = SilenceEdit {
            selector: wanted.selector.clone(),
            begin: Some(begin),
            end: Some(wanted.end),
            during: Some(wanted.during.clone()),
            author,
            comment: Some(wanted.comment.clone()),
        };
        let edited = old.edit(edit, random, now);
        let EditedSilence { silence, replaced } =
            edited.map_err(|error| TaskError::Invalid(error.to_string()))?;
        self.silences.push(silence.clone());
        self.ended_silences.extend(replaced);
        Ok(Some(silence))
    }

    pub(crate) fn end_silence(&mut self, old: &Silence, now: Time) {
        self.ended_silences.push(old.ended(now));
    }
}

pub(super) fn register(silence: &Silence) -> RegisterWrite {
    let json = serde_json::to_string(silence).expect("a silence is plain JSON");
    (RegisterKey::Silence { id: silence.id.as_str().into() }, Some(json.into()))
}
